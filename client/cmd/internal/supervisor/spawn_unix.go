//go:build unix && !linux

package supervisor

import "os"

// spawn starts the command.
func spawn(path string, argv []string, attr *os.ProcAttr) (pid int, err error) {
	return startChild(path, argv, attr)
}

// startChild starts a process that the caller reaps by its ID.
func startChild(path string, argv []string, attr *os.ProcAttr) (pid int, err error) {
	return startProcess(path, argv, attr)
}
