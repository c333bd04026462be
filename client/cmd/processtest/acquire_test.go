//go:build unix

package processtest

import (
	"strings"
	"testing"
)

func TestProcessLimitsAdmitSeveralHolders(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.match(0, "acquire k --try --lease 1h --shared --name first", `\d+`)
	s.match(75, "acquire k --try --limit 1", ".*held by first .*")
	s.match(0, "run k --try --shared -- echo ran", "ran")
	s.match(0, "acquire k --try --lease 1h --limit 2", `\d+`)
	s.match(75, "run k --try --shared -- echo ran", ".*held by first .*1 more; .*another reader")
	s.match(0, "query k", `k held token=\d+ left=\S+ waiters=0 holders=2`)
}

func TestProcessSeveralKeysKeepTheGivenOrder(t *testing.T) {
	s := newShell(t)
	s.serve()
	out, _ := s.want(0, "acquire", "c", "--and", "a,b", "--lease", "1h")
	tokens := strings.Fields(out)
	s.want(0, "release", "a,b", tokens[1])
	s.match(75, "run a,b --and c --try --at-least 1h -- echo ran", `.*"c" is held by .*`)
	s.match(0, "query a,b", "a,b free")
	s.want(0, "release", "c", tokens[0])

	out, _ = s.want(0, "run", "b", "--and", "c", "--and", "a", "--", "sh", "-ec", `
		echo $LOCK_KEY $LOCK_KEY_2 $LOCK_KEY_3
		$caddylock keep b $LOCK_TOKEN; $caddylock keep c $LOCK_TOKEN_2; $caddylock keep a $LOCK_TOKEN_3
		LOCK_KEY_4=own $caddylock run inner -- sh -c 'echo $LOCK_KEY $LOCK_KEY_2 $LOCK_TOKEN_3 $LOCK_KEY_4'`)
	if want := "b c a\ninner own\n"; out != want {
		t.Errorf("the commands saw %q, want %q", out, want)
	}
	s.match(0, "query a b c", "a free\nb free\nc free")
}

func TestProcessLossOfOneKeyKeepsOthersUntilGroupIsGone(t *testing.T) {
	s := newShell(t)
	s.serve()
	out, stderr := s.want(79, "run", "a", "--and", "b", "--lease", "9s", "--grace", "1m", "--quiet", "--", "sh", "-c", `
		exec 2>/dev/null; trap '$caddylock query a; exit' TERM
		$caddylock release b $LOCK_TOKEN_2; sleep 60`)
	if !strings.HasPrefix(out, "a held ") {
		t.Errorf("during its grace the command saw %q, want a held", out)
	}
	if strings.Count(stderr, "lost") != 1 || strings.Count(stderr, `"b"`) != 1 {
		t.Errorf("got %q, want the loss of b once", stderr)
	}
	s.match(0, "query a", "a free")
}

func TestProcessLossOfAllKeysIsPrintedOnce(t *testing.T) {
	s := newShell(t)
	s.serve()
	job := s.writeExecutable("job", `
		$caddylock release a $LOCK_TOKEN; $caddylock release b $LOCK_TOKEN_2; $caddylock acquire a >/dev/null`)
	// On a slow machine, a renewal finds the loss before the release does.
	const taken = `"a" \(token \d+\) lost: the key is held by another token`
	const released = `"[ab]" \(token \d+\) lost: its lease ran out, or it was released`
	s.match(79, "run a --and b --lease 1h -- "+job,
		`caddylock run: lock on (`+taken+`|`+released+`); the command (exited with code 0|was terminated)`)
}

func TestProcessHoldersHaveNames(t *testing.T) {
	s := newShell(t)
	s.serve()
	job := s.writeExecutable("nightly-sync", "")
	s.match(0, "run a --at-least 1h -- "+job+" secret", "")
	s.match(75, "run a --try -- true", `caddylock run: "a" is held by nightly-sync on \S+ for .+`)
	s.match(75, "acquire a --wait 1ms", `caddylock acquire: timed out waiting for "a" after 1ms; it is held by nightly-sync on .+`)
	s.match(0, "query a", `a held token=\d+ left=\S+ waiters=0`)
	s.match(0, "query a b --who", `a held .* waiters=0 holders=1 name=nightly-sync@\S+ age=\S+s\nb free`)
	s.match(0, "query a --json", `.*"waiters":0,"holders":1,"name":"nightly-sync@[^"]+","age":[\d.]+}`)

	s.match(0, "run b -- "+s.writeExecutable("备份", ""), "") // No client ID can carry this name.
	s.finish(s.inShell("sh", `export LOCK_NAME='from env'
		$caddylock run b --at-least 1h -- true; $caddylock acquire c --lease 1h --name flag`))
	s.match(0, "query b c --who", `.* name=from-env@.*\n.* name=flag@.*`)
}

func TestProcessHolderIsUnnamedWithoutQueryRight(t *testing.T) {
	s := newShell(t)
	s.serveWith(`"access":{"allow":{"query":["probe"],"acquire":["*"]}}`)
	s.want(0, "acquire", "k", "--lease", "1h")
	s.match(75, "acquire k --try", `caddylock acquire: "k" is held by another client`)
	s.match(75, "acquire k --wait 1ms", `caddylock acquire: timed out waiting for "k" after 1ms`)
}

func TestProcessBadLockFlagsFailBeforeConnecting(t *testing.T) {
	s := newShell(t)
	for flags, message := range map[string]string{
		"--limit 0":                      "from 1 to 1000000.*--shared",
		"--limit -1":                     "from 1 to 1000000",
		"--limit 1000001":                "from 1 to 1000000",
		"--limit x":                      "whole number",
		"--shared --limit 1":             "contradict",
		"--and k":                        `"k" is listed twice`,
		"--and b --and c --and b":        `"b" is listed twice`,
		"--and=":                         "--and: the key is empty",
		"other":                          "--and",
		"--name=":                        "--name .* letter or digit",
		"--conflict-exit-code 0":         "needs --try or --wait",
		"--try --conflict-exit-code 256": "from 0 to 255",
		"--try --conflict-exit-code -1":  "from 0 to 255",
		"--at-least 5":                   "needs a unit",
		"--at-most 0":                    "omit --at-most",
		"-E 0":                           "did you mean --conflict-exit-code",
		"-s":                             "did you mean --shared",
	} {
		s.match(64, "run k --quiet "+flags+" -- echo ran", ".*"+message+".*")
	}
	s.match(64, "acquire k --at-least 5m", ".*did you mean --lease.*")
}

func TestProcessKeepShortensOnlyIfAsked(t *testing.T) {
	s := newShell(t)
	s.serve()
	token, _ := s.want(0, "acquire", "k", "--lease", "50m")
	for _, c := range []struct{ flags, left string }{
		{"", `(4\d|50)m\S+`},
		{"--lease 15s", `1?\d(\.\d+)?s`},
		{"", `[23]\d(\.\d+)?s`},
	} {
		s.match(0, "keep k "+token+c.flags, "")
		s.match(0, "query k", `k held token=\d+ left=`+c.left+" waiters=0")
	}
}

func TestProcessKeepWithoutQueryRightNeedsNoWarning(t *testing.T) {
	s := newShell(t)
	s.serveWith(`"access":{"allow":{"query":["probe"],"acquire":["*"]}}`)
	token, _ := s.want(0, "acquire", "k")
	s.match(0, "keep k "+token, "")
	s.match(0, "keep k --lease 1h "+token, "")
}

func TestProcessKeepIgnoresTheLeasesOfOtherHolders(t *testing.T) {
	s := newShell(t)
	s.serve()
	long, _ := s.want(0, "acquire", "k", "--shared", "--lease", "50m")
	short, _ := s.want(0, "acquire", "k", "--shared", "--lease", "10m")

	s.match(0, "keep k "+short, "")
	s.match(0, "release k "+long, "")
	s.match(0, "query k", `k held token=\d+ left=(\d|10)m.*`)
}

// A shorter renewal would let the script count on 30 seconds that it does not have.
func TestProcessKeepFailsIfMaxLeaseIsBelowTheDefault(t *testing.T) {
	s := newShell(t)
	s.serveWith(`"max_lease":"20s"`)
	token, _ := s.want(0, "acquire", "k", "--lease", "20s")
	s.match(77, "keep k "+token, ".*max_lease.*")
}
