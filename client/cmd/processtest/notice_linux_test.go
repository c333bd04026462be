package processtest

import (
	"io"
	"regexp"
	"syscall"
	"testing"
)

// newShellWithHolder returns a shell in which the client "backup" holds the key "b".
func newShellWithHolder(t *testing.T) *shell {
	t.Helper()
	s := newShell(t)
	s.serve()
	s.want(0, "acquire", "b", "--lease", "1h", "--name", "backup")
	return s
}

func TestProcessWaitingNoticeNamesHolderOnTerminal(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string]string{
		"--and=a": `^caddylock run: waiting for b, place 1 of 1: held by "backup@.*\n.*timed out.*\n$`,
		"--quiet": `^$`,
	} {
		t.Run(flag, func(t *testing.T) {
			s := newShellWithHolder(t)
			screen, theirs := newTerminal(t)
			cmd := s.caddylock("run", "b", flag, "--wait", "5s", "--", "true")
			cmd.Stderr = theirs
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			_ = theirs.Close()
			shown, _ := io.ReadAll(screen) // A closed terminal returns EIO.
			s.wantExit(cmd, 75)
			if !regexp.MustCompile(want).Match(shown) {
				t.Errorf("%s: got %q, want a match of %q", flag, shown, want)
			}
		})
	}
}

func TestProcessLongWaitNamesHolderInLog(t *testing.T) {
	s := newShellWithHolder(t)
	run := s.start("run b -- true")
	s.awaitLog(`waiting for b, place 1 of 1: held by "backup@`)
	_ = run.Process.Signal(syscall.SIGTERM)
	s.wantExit(run, 128+int(syscall.SIGTERM))
}

// Cron would mail a notice.
func TestProcessShortWaitIsSilentInLog(t *testing.T) {
	newShellWithHolder(t).match(75, "run b --wait 2s -- true", ".*timed out.*")
}
