package replication

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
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
		token = parseToken(t, c.Acquire("3600", fmt.Sprintf("other/%d", i)))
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
			h := startedHost(t)
			token := holdTargets(t, h.connect(), test.keys)
			if test.up {
				token -= 990
			}
			sock := nodetest.DialTCP(t, h.listen())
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
			h.expectHeld(1000 + test.keys)
			if s := h.node.Stats(); s.WrongTokens != session.MaxGuesses || s.WrongTokenCuts != 1 {
				t.Errorf("got %d wrong tokens and %d disconnects, want the limit and 1", s.WrongTokens, s.WrongTokenCuts)
			}
			if !h.warned("token-guessing") {
				t.Error("no warning about the disconnect")
			}
			if all := h.node.Denials(); len(all) == 0 || all[0].Reason != DeniedGuess || all[0].Addr == "" {
				t.Errorf("got denials %+v, want a guess with an address", all)
			}
		})
	}
}

// While the client is paused, another one acquires, releases and reacquires all its keys.
func TestManyLostLocksAreNotGuesses(t *testing.T) {
	t.Parallel()
	const keys = 20_000
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		paused, other := h.connectAsync(), h.connectAsync()
		lines := acquireAll(t, paused, keys)
		time.Sleep(2 * time.Second)
		for range 2 {
			taken := acquireAll(t, other, keys)
			for i, line := range taken {
				other.write(fmt.Sprintf("R %s k%d\n", nodetest.TokenOf(t, line), i))
				if i%maxUnsent == 0 {
					synctest.Wait()
				}
			}
			synctest.Wait()
			other.take()
		}
		acquireAll(t, other, keys)
		for i, line := range lines {
			token := nodetest.TokenOf(t, line)
			paused.write(fmt.Sprintf("K %s 60 k%d\nR %s k%d\n", token, i, token, i))
			if i%maxUnsent == 0 {
				synctest.Wait()
				paused.take()
			}
		}
		synctest.Wait()
		paused.take()
		expectNoGuesses(t, h, paused)
	})
}

// acquireAll acquires keys with a lease of one second and returns the replies.
func acquireAll(t *testing.T, c *asyncCaller, keys int) (lines []string) {
	t.Helper()
	for i := range keys {
		c.write(fmt.Sprintf("A 1 try k%d\n", i))
		if i%maxUnsent == 0 {
			synctest.Wait()
			lines = append(lines, c.take()...)
		}
	}
	synctest.Wait()
	return append(lines, c.take()...)
}

func expectNoGuesses(t *testing.T, h *host, c *asyncCaller) {
	t.Helper()
	c.send("P")
	if got := c.take(); len(got) != 1 || got[0] != "P" {
		t.Errorf("got %q, want P", got)
	}
	if s := h.node.Stats(); s.WrongTokens > 0 {
		t.Errorf("got %d wrong tokens, want 0", s.WrongTokens)
	}
}

// Many workers of one client take turns, and each outlasts its lease.
func TestRepeatedlyLostLockIsNotAGuess(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		c, other := h.connectAsync(), h.connectAsync()
		const workers = 900
		for i := range workers {
			c.write(fmt.Sprintf("A#%d 0.005 0 hot\n", i+1))
			other.write("A 0.005 0 hot\n")
		}
		time.Sleep(2 * workers * 5 * time.Millisecond)
		synctest.Wait()
		for _, line := range c.take() {
			c.write(fmt.Sprintf("K %s 1 hot\nR %s hot\n", nodetest.TokenOf(t, line), nodetest.TokenOf(t, line)))
		}
		synctest.Wait()
		if got := len(c.take()); got != 2*workers {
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
		h := startedHost(t)
		c := h.connect()
		var releases []string
		for range 2000 {
			line := fmt.Sprintf("R %s hot", c.Acquire("60", "hot"))
			c.Expect(line, line)
			releases = append([]string{line}, releases...)
		}
		if heldBefore { // Then the old tokens have the holder's generation, and look like guesses.
			c.Acquire("60", "hot")
		}
		h.mustStop()
		h.start()
		if c = h.connect(); !heldBefore {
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
	bubble(t, func(t *testing.T) {
		h := newHost(t)
		c := h.connectAsync()
		for i := range uint64(300) {
			c.write(fmt.Sprintf("R %d k\n", lockcore.Token(lockcore.MaxGeneration, 0, 1000-i)))
		}
		c.write("A 60 60 k\n")
		time.Sleep(startTimeout)
		synctest.Wait()
		h.start()
		synctest.Wait()
		got := slices.DeleteFunc(c.take(), func(line string) bool { return strings.HasPrefix(line, "M ") })
		if len(got) != session.MaxGuesses+2 || got[len(got)-1] != guessingReply {
			t.Errorf("got %d lines ending in %q, want a disconnect at the limit", len(got), got[max(0, len(got)-3):])
		}
		if !c.isDisconnected() || !h.isEmpty() {
			t.Errorf("disconnected = %t, node empty = %t; want both", c.isDisconnected(), h.isEmpty())
		}
	})
}

// With one request at a time, an event loop serves the connection.
func TestUnpipelinedGuesserGetsReason(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	token := holdTargets(t, h.connect(), 1)
	sock := nodetest.DialTCP(t, h.listen())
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
			bubbleRun(t, fmt.Sprintf("%s, restart %t", next, restart), func(t *testing.T) {
				h := startedHost(t)
				c := h.connect()
				tokens := make([]string, 5000) // More than a table remembers.
				for i := range tokens {
					tokens[i] = c.Acquire("1/*", "k")
				}
				time.Sleep(2 * time.Second)
				if restart {
					c.HangUp()
					h.mustStop()
					h.start()
					time.Sleep(time.Minute)
				}
				c = h.connect()
				c.Call(next)
				for _, token := range tokens {
					c.Expect("R "+token+" k", "E R "+code+" k")
				}
				expectNoGuesses(t, h, h.connectAsync())
			})
		}
	}
}

func TestGuessesAtARestoredExclusiveLockCount(t *testing.T) {
	t.Parallel()
	for name, first := range map[string]int{"below": -2 * session.MaxGuesses, "above": 1} {
		bubbleRun(t, name, func(t *testing.T) {
			h := startedHost(t)
			c := h.connect()
			for i := range 2 * session.MaxGuesses {
				c.Acquire("1", fmt.Sprint(i))
			}
			token := parseToken(t, c.Acquire("600", "k"))
			c.HangUp()
			h.mustStop()
			h.start()
			time.Sleep(time.Minute)
			c = h.connect()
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
	h := startedHost(t)
	c := h.connect()
	token := parseToken(t, c.Acquire("600/*", "k"))
	for i := range uint64(session.MaxGuesses + 1) {
		c.Expect(fmt.Sprintf("R %d k", token+1+i), "E R taken k")
	}
	if got := c.Receive(); got != guessingReply {
		t.Errorf("got %q, want the reason for the disconnect", got)
	}
}
