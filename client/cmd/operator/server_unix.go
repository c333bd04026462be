//go:build unix

package operator

import (
	"os/exec"
	"syscall"
)

// replaceProcess turns this process into cmd, which then receives its signals and sets its exit
// code. It returns only on failure.
func replaceProcess(cmd *exec.Cmd) error { return syscall.Exec(cmd.Path, cmd.Args, cmd.Environ()) }
