//go:build unix

package supervisor

import (
	"os/exec"
	"syscall"
	"testing"
)

func TestGuardKillsTheGroupUnlessItIsDismissed(t *testing.T) {
	t.Parallel()
	wrapperDies := func(g *guard) {
		_ = g.input.Close()
		_ = g.shell.Wait()
	}
	for want, end := range map[syscall.Signal]func(*guard){syscall.SIGKILL: wrapperDies, syscall.SIGTERM: (*guard).dismiss} {
		g := startGuard()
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
