//go:build unix

package processtest

import (
	"strings"
	"testing"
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
