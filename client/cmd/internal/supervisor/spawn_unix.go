//go:build unix && !linux

package supervisor

import "os"

// spawn starts the command. There is nothing to disarm, because only the guard kills the group.
func spawn(path string, argv []string, attr *os.ProcAttr) (pid int, disarm func(), err error) {
	pid, err = startChild(path, argv, attr)
	return pid, func() {}, err
}

// startChild starts a process that the caller reaps by its ID.
func startChild(path string, argv []string, attr *os.ProcAttr) (pid int, err error) {
	return startProcess(path, argv, attr)
}
