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

// listProcesses lists all processes, including zombies. It lists none if this process has no
// children, if /proc is missing, or if /proc has the IDs of another namespace.
func listProcesses() (all []process) {
	if unix.Waitid(unix.P_ALL, 0, nil, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) == unix.ECHILD {
		return nil // This spares most runs the reading of /proc.
	}
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return nil
	}

	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		if p, err := readProcess(entry.Name()); err == nil {
			all = append(all, p)
		}
	}
	return all
}

func readProcess(name string) (p process, err error) {
	p.pid, err = strconv.Atoi(name)
	if err != nil {
		return p, err
	}
	stat, err := os.ReadFile("/proc/" + name + "/stat")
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
