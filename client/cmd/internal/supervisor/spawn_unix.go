//go:build unix && !linux

package supervisor

import "os"

// needsGuard reports whether the command would outlive a killed wrapper without a [guard].
const needsGuard = true

// spawn starts the command.
func spawn(path string, argv []string, attr *os.ProcAttr) (pid int, err error) {
	return startProcess(path, argv, attr)
}
