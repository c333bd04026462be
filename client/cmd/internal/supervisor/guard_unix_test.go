//go:build unix

package supervisor

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
)

func TestGuardKillsTheGroupUnlessItIsDismissedOrHasForgottenIt(t *testing.T) {
	t.Parallel()
	wrapperDies := func(g guard) {
		_ = g.socket.Close()
		_, _ = syscall.Wait4(g.pid, nil, 0, nil)
	}
	for name, c := range map[string]struct {
		end  func(guard)
		want syscall.Signal
	}{
		"the wrapper dies": {wrapperDies, syscall.SIGKILL},
		"dismissed":        {guard.dismiss, syscall.SIGTERM},
		"forgotten":        {func(g guard) { g.forget(); wrapperDies(g) }, syscall.SIGTERM},
	} {
		g := startGuard(t.Name(), []*os.File{os.Stdin, os.Stdout, os.Stderr})
		work := exec.CommandContext(t.Context(), "sleep", "60")
		work.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		if err := work.Start(); err != nil {
			t.Fatal(err)
		}
		g.watch(work.Process.Pid)

		c.end(g)
		_ = work.Process.Signal(syscall.SIGTERM)
		_ = work.Wait()
		if got := work.ProcessState.Sys().(syscall.WaitStatus).Signal(); got != c.want {
			t.Errorf("%s: the work was %v, want %v", name, got, c.want)
		}
	}
}
