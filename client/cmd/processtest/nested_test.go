//go:build unix

package processtest

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/ports"
)

const heldByEnclosingRun = `caddylock \w+: "k" is held by an enclosing run, .* setsid`

// nest returns the arguments of a run whose command is the next run, and so on.
func (s *shell) nest(runs ...string) string {
	program := strings.Join(s.caddylock().Args, " ")
	return "run " + strings.Join(runs, " -- "+program+" run ") + " -- echo ran"
}

func TestProcessRunThatWouldWaitForEnclosingRunFailsAtOnce(t *testing.T) {
	s := newShell(t)
	s.serve()
	for _, runs := range [][]string{
		{"k", "k"},
		{"k", "k" + skipQuietly},
		{"k", "between", "k"},
		{"a --and k", "b --and k"},
		{"k --shared", "k"},
		{"k", "k --shared"},
		{"k --limit 2", "k --limit 2", "k --limit 2"},
	} {
		s.match(75, s.nest(runs...), heldByEnclosingRun)
	}
	s.match(9, s.nest("k", "k --try --conflict-exit-code 9"), heldByEnclosingRun)
	s.match(75, "run k -- "+s.writeExecutable("job", "$caddylock acquire k"), heldByEnclosingRun)
}

func TestProcessEnclosingRunIsFoundWithoutQueryRight(t *testing.T) {
	s := newShell(t)
	s.serveWith(`"access":{"allow":{"query":["probe"],"acquire":["*"]}}`)
	s.match(75, s.nest("k", "k"), heldByEnclosingRun)
}

func TestProcessNestedRunProceedsIfEnclosingRunIsNotInTheWay(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.match(0, s.nest("k --shared", "k --shared"), "ran")
	s.match(0, s.nest("k --limit 2", "k --limit 2"), "ran")

	// A daemon keeps the environment of a run that has ended.
	stdout, stderr := s.wantOf(0, s.inShell("sh", `
		export LOCK_ENCLOSING=nonsense,$($caddylock run k -- printenv LOCK_ENCLOSING)
		$caddylock run k --at-least 1h -- echo ran
		$caddylock run k`+skipQuietly+`-- echo ran`))
	if stdout+stderr != "ran\n" {
		t.Errorf("got %q, want one run and one silent skip", stdout+stderr)
	}
}

func TestProcessNestedRunDoesNotStartUnderALostLock(t *testing.T) {
	s := newShell(t)
	s.serve()
	for name, successor := range map[string]string{"free": "true", "taken": "$caddylock acquire taken >/dev/null"} {
		// The job pauses the outer run, so it stands for one that the signal has not reached yet.
		job := s.writeExecutable("job-"+name, `trap '' TERM
			kill -STOP $PPID
			$caddylock release "$LOCK_KEY" "$LOCK_TOKEN"
			`+successor+`
			$caddylock run cap --at-least 1h -- echo ran
			echo "exit $?"
			kill -CONT $PPID`)
		stdout, stderr, _ := s.finish(s.caddylock("run", name, "--lease", "1h", "--grace", "5m", "--", job))

		if stdout != "exit 79\n" || !strings.Contains(stderr, `the enclosing run has lost "`+name) {
			t.Errorf("%s: got %q and %q, want the loss of the outer lock", name, stdout, stderr)
		}
		if !s.isFree("cap") {
			t.Fatalf("%s: the inner key is still held", name)
		}
	}
}

func TestProcessNestedRunStartsIfItCannotSeeTheEnclosingLock(t *testing.T) {
	s := newShell(t)
	other := &shell{addr: ports.Free(t), Home: caddytest.NewHome(t), t: t}
	s.serveWith(`"access":{"allow":{"query":["probe"],"acquire":["*"]}}`)
	other.serve()
	s.match(0, s.nest("k", "without-query-right"), "ran")
	s.match(0, s.nest("k", "on-other-servers --addr "+other.addr), "ran")
}
