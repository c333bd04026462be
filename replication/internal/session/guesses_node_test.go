package session_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/nodetest"
)

const guessingReply = "E malformed too many R and K with tokens that never held the key"

// holdTargets acquires the keys whose tokens a test guesses. It returns a much later token.
func holdTargets(t *testing.T, c *nodetest.Caller, keys int) (token uint64) {
	for i := range keys {
		c.Acquire("3600", fmt.Sprintf("shared/%d", i))
	}
	for i := range 1000 {
		token = nodetest.ParseToken(t, c.Acquire("3600", fmt.Sprintf("other/%d", i)))
	}
	return token
}

// The client is disconnected long before it finds a token, in whatever order and for however many
// keys it guesses.
func TestTokenGuesserIsDisconnected(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name    string
		request string
		keys    int
		up      bool
	}{
		{"down, R", "R %d shared/%d", 1, false},
		{"up, R", "R %d shared/%d", 1, true},
		{"down, K", "K %d 0.001 shared/%d", 1, false},
		{"down, over several keys", "R %d shared/%d", 7, false},
		{"up, over several keys", "K %d 1 shared/%d", 7, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			h := hosttest.StartedHost(t)
			token := holdTargets(t, h.Connect(), test.keys)
			if test.up {
				token -= 990
			}
			sock := nodetest.DialTCP(t, h.Listen())
			var tries strings.Builder
			for i := range 900 {
				_, _ = fmt.Fprintf(&tries, test.request+"\n", token, i%test.keys)
				if i%test.keys < test.keys-1 {
					continue // Try the same token for every key.
				}
				if token--; test.up {
					token += 2
				}
			}
			c := nodetest.NewCaller(t, sock)
			c.Send(strings.TrimSuffix(tries.String(), "\n"))
			got := c.ReadToEnd()
			if want := session.MaxGuesses + test.keys + 1; len(got) != want || got[want-1] != guessingReply {
				t.Errorf("got %d lines ending in %q, want %d ending in the reason", len(got), got[max(0, len(got)-1):], want)
			}
			h.ExpectHeld(1000 + test.keys)
			if s := h.Node.Stats(); s.WrongTokens != session.MaxGuesses || s.WrongTokenCuts != 1 {
				t.Errorf("got %d wrong tokens and %d disconnects, want the limit and 1", s.WrongTokens, s.WrongTokenCuts)
			}
			if !h.Warned("token-guessing") {
				t.Error("no warning about the disconnect")
			}
			if all := h.Node.Denials(); len(all) == 0 || all[0].Reason != replication.DeniedGuess || all[0].Addr == "" {
				t.Errorf("got denials %+v, want a guess with an address", all)
			}
		})
	}
}

// While the client is paused, another one acquires, releases and reacquires all its keys.
func TestManyLostLocksAreNotGuesses(t *testing.T) {
	t.Parallel()
	const keys = 20_000
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		paused, other := h.ConnectAsync(), h.ConnectAsync()
		lines := acquireAll(t, paused, keys)
		time.Sleep(2 * time.Second)
		for range 2 {
			taken := acquireAll(t, other, keys)
			for i, line := range taken {
				other.Write(fmt.Sprintf("R %s k%d\n", nodetest.TokenOf(t, line), i))
				if i%hosttest.MaxUnsent == 0 {
					synctest.Wait()
				}
			}
			synctest.Wait()
			other.Take()
		}
		acquireAll(t, other, keys)
		for i, line := range lines {
			token := nodetest.TokenOf(t, line)
			paused.Write(fmt.Sprintf("K %s 60 k%d\nR %s k%d\n", token, i, token, i))
			if i%hosttest.MaxUnsent == 0 {
				synctest.Wait()
				paused.Take()
			}
		}
		synctest.Wait()
		paused.Take()
		expectNoGuesses(t, h, paused)
	})
}

// acquireAll acquires keys with a lease of one second and returns the replies.
func acquireAll(t *testing.T, c *hosttest.AsyncCaller, keys int) (lines []string) {
	t.Helper()
	for i := range keys {
		c.Write(fmt.Sprintf("A 1 try k%d\n", i))
		if i%hosttest.MaxUnsent == 0 {
			synctest.Wait()
			lines = append(lines, c.Take()...)
		}
	}
	synctest.Wait()
	return append(lines, c.Take()...)
}

func expectNoGuesses(t *testing.T, h *hosttest.Host, c *hosttest.AsyncCaller) {
	t.Helper()
	c.Send("P")
	if got := c.Take(); len(got) != 1 || got[0] != "P" {
		t.Errorf("got %q, want P", got)
	}
	if s := h.Node.Stats(); s.WrongTokens > 0 {
		t.Errorf("got %d wrong tokens, want 0", s.WrongTokens)
	}
}

// Many workers of one client take turns, and each outlasts its lease.
func TestRepeatedlyLostLockIsNotAGuess(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c, other := h.ConnectAsync(), h.ConnectAsync()
		const workers = 900
		for i := range workers {
			c.Write(fmt.Sprintf("A#%d 0.005 0 hot\n", i+1))
			other.Write("A 0.005 0 hot\n")
		}
		time.Sleep(2 * workers * 5 * time.Millisecond)
		synctest.Wait()
		for _, line := range c.Take() {
			c.Write(fmt.Sprintf("K %s 1 hot\nR %s hot\n", nodetest.TokenOf(t, line), nodetest.TokenOf(t, line)))
		}
		synctest.Wait()
		if got := len(c.Take()); got != 2*workers {
			t.Errorf("got %d replies, want %d", got, 2*workers)
		}
		expectNoGuesses(t, h, c)
	})
}

// After a failover the Go client resends its recent releases, newest first. There may be thousands
// for one key.
func TestResentReleasesAreNotGuesses(t *testing.T) {
	t.Parallel()
	for _, heldBefore := range []bool{false, true} {
		h := hosttest.StartedHost(t)
		c := h.Connect()
		var releases []string
		for range 2000 {
			line := fmt.Sprintf("R %s hot", c.Acquire("60", "hot"))
			c.Expect(line, line)
			releases = append([]string{line}, releases...)
		}
		if heldBefore { // Then the old tokens have the holder's generation, and look like guesses.
			c.Acquire("60", "hot")
		}
		h.MustStop()
		h.Start()
		if c = h.Connect(); !heldBefore {
			c.Acquire("60", "hot")
		}
		for _, line := range releases {
			c.Expect(line, "E R taken hot")
		}
		c.Expect("P", "P")
	}
}

func TestBufferedGuessesAreCounted(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		c := h.ConnectAsync()
		for i := range uint64(300) {
			c.Write(fmt.Sprintf("R %d k\n", lockcore.Token(lockcore.MaxGeneration, 0, 1000-i)))
		}
		c.Write("A 60 60 k\n")
		time.Sleep(startTimeout)
		synctest.Wait()
		h.Start()
		synctest.Wait()
		got := slices.DeleteFunc(c.Take(), func(line string) bool { return strings.HasPrefix(line, "M ") })
		if len(got) != session.MaxGuesses+2 || got[len(got)-1] != guessingReply {
			t.Errorf("got %d lines ending in %q, want a disconnect at the limit", len(got), got[max(0, len(got)-3):])
		}
		if !c.IsDisconnected() || !h.IsEmpty() {
			t.Errorf("disconnected = %t, node empty = %t; want both", c.IsDisconnected(), h.IsEmpty())
		}
	})
}

// With one request at a time, an event loop serves the connection.
func TestUnpipelinedGuesserGetsReason(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	token := holdTargets(t, h.Connect(), 1)
	sock := nodetest.DialTCP(t, h.Listen())
	c := nodetest.NewCaller(t, sock)
	for i := range uint64(session.MaxGuesses + 1) {
		c.Expect(fmt.Sprintf("K %d 1 shared/0", token-i), "E K taken shared/0")
	}
	if got := c.ReadToEnd(); len(got) != 1 || got[0] != guessingReply {
		t.Errorf("got %q, want the reason for the disconnect", got)
	}
}

func TestLostSharedLocksOfOneKeyAreNotGuesses(t *testing.T) {
	t.Parallel()
	for next, code := range map[string]string{"Q k": "not-held", "A 600 try k": "taken", "A 600/* try k": "taken"} {
		for _, restart := range []bool{false, true} {
			hosttest.BubbleRun(t, fmt.Sprintf("%s, restart %t", next, restart), func(t *testing.T) {
				h := hosttest.StartedHost(t)
				c := h.Connect()
				tokens := make([]string, 5000) // More than a table remembers.
				for i := range tokens {
					tokens[i] = c.Acquire("1/*", "k")
				}
				time.Sleep(2 * time.Second)
				if restart {
					c.HangUp()
					h.MustStop()
					h.Start()
					time.Sleep(time.Minute)
				}
				c = h.Connect()
				c.Call(next)
				for _, token := range tokens {
					c.Expect("R "+token+" k", "E R "+code+" k")
				}
				expectNoGuesses(t, h, h.ConnectAsync())
			})
		}
	}
}

func TestGuessesAtARestoredExclusiveLockCount(t *testing.T) {
	t.Parallel()
	for name, first := range map[string]int{"below": -2 * session.MaxGuesses, "above": 1} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := hosttest.StartedHost(t)
			c := h.Connect()
			for i := range 2 * session.MaxGuesses {
				c.Acquire("1", fmt.Sprint(i))
			}
			token := nodetest.ParseToken(t, c.Acquire("600", "k"))
			c.HangUp()
			h.MustStop()
			h.Start()
			time.Sleep(time.Minute)
			c = h.Connect()
			for i := range session.MaxGuesses + 1 {
				c.Expect(fmt.Sprintf("R %d k", int64(token)+int64(first+i)), "E R taken k")
			}
			if got := c.Receive(); got != guessingReply {
				t.Errorf("got %q, want the reason for the disconnect", got)
			}
		})
	}
}

func TestGuessesAboveSharedTokensCount(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	c := h.Connect()
	token := nodetest.ParseToken(t, c.Acquire("600/*", "k"))
	for i := range uint64(session.MaxGuesses + 1) {
		c.Expect(fmt.Sprintf("R %d k", token+1+i), "E R taken k")
	}
	if got := c.Receive(); got != guessingReply {
		t.Errorf("got %q, want the reason for the disconnect", got)
	}
}
