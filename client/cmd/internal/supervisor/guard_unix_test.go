//go:build unix

package supervisor

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
)

func TestGuardKillsTheGroupUnlessItIsDismissed(t *testing.T) {
	t.Parallel()
	wrapperDies := func(g guard) {
		_ = g.socket.Close()
		_, _ = syscall.Wait4(g.pid, nil, 0, nil)
	}
	for want, end := range map[syscall.Signal]func(guard){syscall.SIGKILL: wrapperDies, syscall.SIGTERM: guard.dismiss} {
		g := startGuard(t.Name(), []*os.File{os.Stdin, os.Stdout, os.Stderr})
		work := exec.CommandContext(t.Context(), "sleep", "60")
		work.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		if err := work.Start(); err != nil {
			t.Fatal(err)
		}
		g.watch(work.Process.Pid)

		end(g)
		_ = work.Process.Signal(syscall.SIGTERM)
		_ = work.Wait()
		if got := work.ProcessState.Sys().(syscall.WaitStatus).Signal(); got != want {
			t.Errorf("the work was %v, want %v", got, want)
		}
	}
}
