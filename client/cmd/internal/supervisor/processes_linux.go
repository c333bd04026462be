package supervisor

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// forkedFlag is the kernel's PF_FORKNOEXEC, which ps shows as "forked but didn't exec".
const forkedFlag = 0x40

// adoptOrphans makes this process the parent of the command's orphans. They then remain its
// descendants, and are reaped even in a container whose init does not reap.
func adoptOrphans() {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // Without this feature, init reaps them.
}

// mayHaveChildren reports whether this process may have a child besides its guard. It spares most runs
// the reading of all processes.
func mayHaveChildren(guard int) bool {
	if guard == 0 {
		return unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) != unix.ECHILD
	}

	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return true
	}
	for _, thread := range threads {
		children, err := os.ReadFile("/proc/self/task/" + thread.Name() + "/children")
		if list := strings.TrimSpace(string(children)); err != nil || (list != "" && list != strconv.Itoa(guard)) {
			return true
		}
	}
	return false
}

// listProcesses lists all processes, including zombies. It lists none if /proc is missing, or if /proc
// has the IDs of another namespace.
func listProcesses() (all []process) {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return nil
	}

	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		if p, err := readProcess(pid); err == nil {
			all = append(all, p)
		}
	}
	return all
}

func readProcess(pid int) (p process, err error) {
	p.pid = pid
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return p, err
	}

	end := max(0, bytes.LastIndexByte(stat, ')')) // The name may contain any character.
	_, p.name, _ = strings.Cut(string(stat[:end]), "(")
	var unused, flags int64
	_, err = fmt.Sscanf(string(stat[end:]), ") %c %d %d %d %d %d %d", &p.state, &p.parent, &p.group, &p.session, &unused, &unused, &flags)
	p.forked = flags&forkedFlag != 0
	return p, err
}
