//go:build unix

package processtest

import (
	"encoding/json"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// reserve starts a server, acquires the key k, and returns its token.
func (s *shell) reserve(lease string) string {
	s.t.Helper()
	s.serve()
	out, _ := s.want(0, "acquire", "k", "--lease", lease)
	return strings.TrimSpace(out)
}

// timeLeft returns the remaining lease of k, which token must hold.
func (s *shell) timeLeft(token string) time.Duration {
	s.t.Helper()
	out, _ := s.want(0, "query", "--json", "k")
	var held struct {
		Token  string
		LeftMS int64 `json:"left_ms"`
	}
	if err := json.Unmarshal([]byte(out), &held); err != nil || held.Token != token {
		s.t.Fatalf("got %q (%v), want the token %s", out, err, token)
	}
	return time.Duration(held.LeftMS) * time.Millisecond
}

func TestProcessRunWithTokenNeitherReleasesNorShortens(t *testing.T) {
	s := newShell(t)
	token := s.reserve("1h")
	s.writeExecutable("broken", "\x00")
	for args, code := range map[string]int{
		"-- true": 0, "-- false": 1, "-- ./missing": 127, "-- ./broken": 126, "--at-most 1ms -- sleep 100": 124,
		"--try -- true": 64, "--and j -- true": 64, "--token= -- true": 64, "--token " + testToken + " -- true": 64,
		"--token 7 -- echo ran": 79,
	} {
		stdout, stderr := s.want(code, strings.Fields("run k --token "+token+" "+args)...)
		if left := s.timeLeft(token); left < 50*time.Minute || stdout != "" || strings.Contains(stderr, testToken) {
			t.Errorf("%s: %s are left, with stdout %q and stderr %q", args, left, stdout, stderr)
		}
	}

	run := s.startRun("k", []string{"--token", token}, `echo "$LOCK_KEY $LOCK_TOKEN begun"; exec sleep 1000`)
	_ = run.Process.Signal(syscall.SIGTERM)
	s.wantExit(run, 128+15)
	if !s.printed("k", "k "+token) || s.timeLeft(token) < 50*time.Minute {
		t.Error("the command did not get the token, or the signal has cut the lease")
	}
}

func TestProcessRunWithTokenLeavesAWholeLeaseForTheNextStep(t *testing.T) {
	s := newShell(t)
	token := s.reserve("1m")
	s.want(0, "run", "k", "--token", token, "--lease", "1h", "--", "sh", "-c", `$caddylock keep k "$LOCK_TOKEN" --lease 1m`)
	if left := s.timeLeft(token); left < 50*time.Minute {
		t.Errorf("%s are left, want about an hour", left)
	}
}

func TestProcessRunWithTokenRenewsUntilTheLockIsLost(t *testing.T) {
	s := newShell(t)
	token := s.reserve("1m")
	run := s.startRun("k", []string{"--token", token, "--lease", "12s"}, `echo begun; exec sleep 1000`)
	s.want(0, "keep", "k", token, "--lease", "8s")
	poll.Until(t, "run has renewed the lock", func() bool { return s.timeLeft(token) > 8*time.Second })
	s.want(0, "release", "k", token)
	s.wantExit(run, 79)
}

func TestProcessRunWithTokenReportsALossAtTheEnd(t *testing.T) {
	s := newShell(t)
	s.want(79, "run", "k", "--token", s.reserve("1h"), "--lease", "1h", "--", "sh", "-c", `$caddylock release k "$LOCK_TOKEN"`)
}

func TestProcessRunWithTokenCountsAsAnEnclosingRun(t *testing.T) {
	s := newShell(t)
	s.want(75, "run", "k", "--token", s.reserve("1h"), "--", "sh", "-c", `$caddylock run k -- true`)
}

func TestProcessRunWithALongLeaseStopsWhenItsLockIsReleased(t *testing.T) {
	effort.SkipIfQuick(t)
	s := newShell(t)
	const job = `$caddylock release "$LOCK_KEY" "$LOCK_TOKEN"; echo begun; exec sleep 1000`
	step := s.startRun("k", []string{"--lease", "10h", "--token", s.reserve("10h")}, job)
	plain := s.startRun("j", []string{"--lease", "10h"}, job)
	s.wantExit(step, 79)
	s.wantExit(plain, 79)
}

func TestProcessStepAfterTheReleaseSaysToAcquireAgain(t *testing.T) {
	effort.SkipIfQuick(t)
	s := newShell(t)
	token := s.reserve("1h")
	s.want(0, "release", "k", token)
	s.match(79, "run k --token "+token+" -- echo ran", ".*acquire the key again.*")
}
