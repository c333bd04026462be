//go:build unix

package supervisor

import (
	"fmt"
	"io"
	"os/exec"
	"syscall"
)

// guardScript reads the ID of a group, and kills that group if its input ends without a second line.
const guardScript = `read -r group || exit; read -r dismissed || kill -s KILL -- "-$group"`

// guard is a shell that kills the command's group when the wrapper dies, on systems whose kernel cannot
// do that. Only the wrapper holds the other end of its input. A nil guard does nothing.
type guard struct {
	shell *exec.Cmd
	input io.WriteCloser
}

// startGuard returns nil if the shell does not start, because the command can run without it.
func startGuard() *guard {
	shell := exec.Command(systemShell, "-c", guardScript)
	shell.Env = []string{}
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // It must survive a signal to the wrapper's group.
	input, err := shell.StdinPipe()
	if err != nil {
		return nil
	}
	if err := shell.Start(); err != nil {
		return nil
	}
	return &guard{shell, input}
}

func (g *guard) watch(group int) {
	if g != nil {
		_, _ = fmt.Fprintln(g.input, group)
	}
}

// dismiss ends the guard of a group that is empty, because the kernel may now reuse the group's ID.
func (g *guard) dismiss() {
	if g != nil {
		_, _ = fmt.Fprintln(g.input, "dismissed")
		_ = g.shell.Wait()
	}
}
