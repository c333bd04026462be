package supervisor

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// freezeAfter is how long a process may take to stop by itself after Ctrl+Z. An editor restores the
// terminal first.
const freezeAfter = 500 * time.Millisecond

// strays finds the command's descendants that have left its group but not its session.
type strays struct {
	// foreign lists the groups that existed before the command. A shell that replaces itself with
	// the wrapper leaves its children to it. They and their descendants are not the command's.
	foreign []int
}

// watchStrays makes this process the parent of the command's orphans. They then remain its
// descendants, and are reaped even in a container whose init does not reap. Call it before the
// command starts.
func watchStrays() *strays {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // Without this feature, init reaps them.
	s := new(strays)
	s.foreign = append(s.groups(0), unix.Getpgrp())
	return s
}

// groups returns the groups of the strays. own is the command's group.
func (s *strays) groups(own int) []int {
	return s.groupsWith(func(p process) bool { return p.group != own })
}

// unsupervised is like groups, without the commands of nested wrappers. Those get TERM from their
// own wrapper, and many programs skip their cleanup at a second one.
func (s *strays) unsupervised(own int) []int {
	return s.groupsWith(func(p process) bool { return p.group != own && !p.nested })
}

// freeze stops the groups in which a process keeps running after Ctrl+Z, and returns them. own is
// the command's group, which has received SIGTSTP already.
func (s *strays) freeze(own int) []int {
	deadline := time.Now().Add(freezeAfter)
	running := s.groupsWith(process.runs)
	for slices.Contains(running, own) && time.Now().Before(deadline) {
		time.Sleep(pollInterval)
		running = s.groupsWith(process.runs)
	}
	signalGroups(running, unix.SIGSTOP)
	return running
}

// groupsWith returns the groups of the command's processes that match.
func (s *strays) groupsWith(match func(process) bool) (groups []int) {
	session, _ := unix.Getsid(0)
	for _, p := range s.descendants() {
		if p.session == session && match(p) && !slices.Contains(groups, p.group) {
			groups = append(groups, p.group)
		}
	}
	return groups
}

// process is an entry of /proc.
type process struct {
	pid, parent, group, session int
	state                       rune
	name                        string
	// nested reports whether the process descends from a nested wrapper.
	nested bool
}

// runs reports whether the process is neither stopped nor a zombie.
func (p process) runs() bool { return p.state != 'T' && p.state != 'Z' }

// descendants returns the command and its descendants, including zombies.
func (s *strays) descendants() (found []process) {
	if unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) == unix.ECHILD {
		return nil // This spares most runs the reading of /proc.
	}
	children := childrenByParent()
	self, _ := readProcess(strconv.Itoa(os.Getpid()))
	for queue := []process{{pid: self.pid}}; len(queue) > 0; queue = queue[1:] {
		parent := queue[0]
		for _, p := range children[parent.pid] {
			if !slices.Contains(s.foreign, p.group) {
				p.nested = parent.nested || parent.name == self.name
				found, queue = append(found, p), append(queue, p)
			}
		}
		delete(children, parent.pid) // The reuse of an ID could otherwise form a cycle.
	}
	return found
}

// childrenByParent lists all processes. It lists none if /proc is missing, or has the IDs of
// another namespace.
func childrenByParent() map[int][]process {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return nil
	}
	children := make(map[int][]process)
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		if p, err := readProcess(entry.Name()); err == nil {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	return children
}

func readProcess(name string) (p process, err error) {
	if p.pid, err = strconv.Atoi(name); err != nil {
		return p, err
	}
	stat, err := os.ReadFile("/proc/" + name + "/stat")
	if err != nil {
		return p, err
	}
	end := bytes.LastIndexByte(stat, ')') + 1 // The name may contain any character.
	_, p.name, _ = strings.Cut(string(stat[:end]), " ")
	_, err = fmt.Sscanf(string(stat[end:]), " %c %d %d %d", &p.state, &p.parent, &p.group, &p.session)
	return p, err
}
