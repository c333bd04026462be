package supervisor

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// launchVariable is set by torchrun for its workers.
const launchVariable = "TORCHELASTIC_RUN_ID"

// inspect reads the details that [classify] needs besides the table. It reads them for as few processes as
// it can, because a process may have thousands of files, and the wrapper polls.
func inspect(table []process, wrapper *process) {
	mayBeMaster := func(p process) bool { return p.root && p.forked && p.session != wrapper.session }
	needsPipes := slices.ContainsFunc(table, mayBeMaster)

	wrapper.traits = readTraits(wrapper.pid)
	if needsPipes {
		wrapper.pipes = readPipes(wrapper.pid)
	}
	for i, p := range table {
		if p.root && p.pid == p.session {
			table[i].traits = readTraits(p.pid)
		}
		mayBeProxy := needsPipes && p.root && p.session == wrapper.session
		if mayBeProxy || mayBeMaster(p) {
			table[i].pipes = readPipes(p.pid)
		}
	}
}

// readTraits reads only the names of the streams, because a hanging file system would block their stat.
// It returns nil for an exiting process and for another user's.
func readTraits(pid int) *traits {
	t := &traits{launch: variableOf(pid, launchVariable)}
	for fd := range t.streams {
		t.streams[fd], _ = os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", pid, fd))
	}
	mask := ignoredBy(fmt.Sprint(pid))
	t.ignoresQuit, t.ignoresInterrupt = mask>>(unix.SIGQUIT-1)&1 == 1, mask>>(unix.SIGINT-1)&1 == 1

	program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	if err != nil {
		return nil // An exiting process loses this link before its files.
	}
	t.program = strings.TrimSuffix(filepath.Base(program), " (deleted)") // An upgrade may have replaced it.
	return t
}

// readPipes looks at all descriptors, because ssh moves its output to another one.
func readPipes(pid int) pipes {
	found := pipes{all: make(map[string]bool)}
	folder := fmt.Sprintf("/proc/%d/fd/", pid)
	entries, _ := os.ReadDir(folder)
	for _, entry := range entries {
		if name, _ := os.Readlink(folder + entry.Name()); strings.HasPrefix(name, "pipe:") {
			found.all[name] = true
			if entry.Name() == "0" {
				found.input = name
			}
		}
	}
	return found
}

// variableOf returns a variable of the environment with which a process has started. It returns "" for
// an exiting process and for another user's.
func variableOf(pid int, name string) string {
	environ, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	for entry := range strings.SplitSeq(string(environ), "\x00") {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}
