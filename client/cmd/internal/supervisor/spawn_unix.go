//go:build unix && !linux

package supervisor

import "os"

// spawn starts the command. On this platform it outlives a killed wrapper.
func spawn(path string, argv []string, attr *os.ProcAttr) (pid int, err error) {
	return startProcess(path, argv, attr)
}
