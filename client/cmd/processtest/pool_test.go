//go:build unix

package processtest

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/poll"
)

func TestProcessPoolNamesItsMembersToCommandsAndOperators(t *testing.T) {
	o := newOperator(t)
	held, _ := o.want(0, "acquire", "--any", "gpu/{0..2}", "--name", "trainer", "--lease", "1h")
	o.match(0, "run gpu/0 --or gpu/2 --or gpu/1 --take 2 -- printenv LOCK_KEY LOCK_KEY_2", "gpu/2\ngpu/1")
	o.match(0, "run --any gpu/0 gpu/{1,2} -- printenv LOCK_KEY", "gpu/[12]")
	o.match(75, "acquire --any gpu/{0..2} --take 3 --try", `caddylock acquire: cannot have 3 of "gpu/\{0..2\}" now: .*`)

	waiter := o.start("run --any gpu/{0..2} --take 3 -- true")
	poll.Until(t, "the caller waits", func() bool {
		return strings.Contains(o.expectAdmin(0, "pools gpu/"), "gpu/{0..2}: 1 of 3 in use, 1 waiting, 1 holder disconnected\n")
	})
	o.expectAdmin(0, "show gpu/{0..2}", `gpu/0   "trainer@`, "gpu/1   free", `true@`)

	o.want(0, append([]string{"release"}, strings.Fields(held)...)...)
	o.wantExit(waiter, 0)
}

func TestProcessNestedRunTakesAnotherMemberOrFailsAtOnce(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.match(0, s.nest("a --or k", "a --or k"), "ran")
	s.match(75, s.nest("a --or k", "a --or k", "a --or k"), heldByEnclosingRun)
}

func TestProcessBadPoolIsAUsageError(t *testing.T) {
	s := newShell(t)
	for args, want := range map[string]string{
		"run --any -- true":         "expected a key",
		"acquire --any":             "the list of keys is empty",
		"acquire a --or a":          "listed twice",
		"acquire a --or b --take 3": "a pool of 2",
		"acquire --any {0..256}":    "more than 256",
		"acquire a --take 1":        "--take needs a pool",
		"acquire a --or b --and c":  "cannot be combined",
	} {
		_, stderr := s.want(cli.ExitUsage, strings.Fields(args)...)
		wantParts(t, stderr, want)
	}
}

func TestProcessOneVariableListsTheKeysOfTheNearestRun(t *testing.T) {
	s := newShell(t)
	s.serve()
	stdout, _ := s.want(0, "run", "outer", "--", "sh", "-c", `$caddylock run --any 'gpu/{0..1}' 'a b' --take 3 -- printenv LOCK_KEYS`)
	if want := `gpu/0 gpu/1 "a\x20b"` + "\n"; stdout != want {
		t.Errorf("got %q, want %q", stdout, want)
	}
}

func TestProcessMisspelledRangeCausesAWarning(t *testing.T) {
	s := newShell(t)
	s.serve()
	for _, key := range []string{"gpu/{0-3}", "gpu/[0-3]", "gpu/{0:3}"} {
		stdout, stderr := s.want(0, "run", "--any", key, "--", "printenv", "LOCK_KEY")
		wantParts(t, stdout, key)
		wantParts(t, stderr, "warning", `write "gpu/{0..3}"`)
	}
	s.match(0, "run gpu/{0-3} -- echo ran", "ran")
	s.match(0, "run --any {tenant}/{0..3} -- echo ran", "ran")
}
