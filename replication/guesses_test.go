package replication

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// holdTargets acquires the keys whose tokens a test guesses. It returns a much later token.
func holdTargets(p *caller, keys int) (token uint64) {
	for i := range keys {
		p.acquire("3600", fmt.Sprintf("shared/%d", i))
	}
	for i := range 1000 {
		token = parseToken(p.tb, p.acquire("3600", fmt.Sprintf("other/%d", i)))
	}
	return token
}

// readToEnd returns all lines until the node closes the connection.
func (p *caller) readToEnd() (lines []string) {
	p.tb.Helper()
	_ = p.sock.SetReadDeadline(time.Now().Add(testTimeout))
	for {
		line, err := p.lines.ReadString('\n')
		if err != nil {
			if timeout, is := err.(net.Error); is && timeout.Timeout() {
				p.tb.Errorf("the connection is still open after %d lines", len(lines))
			}
			return lines
		}
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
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
			token := holdTargets(h.connect(), test.keys)
			if test.up {
				token -= 990
			}
			sock, err := net.Dial("tcp", h.listen())
			if err != nil {
				t.Fatal(err)
			}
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
			p := newCaller(t, sock)
			p.send(strings.TrimSuffix(tries.String(), "\n"))
			got := p.readToEnd()
			if want := maxGuesses + test.keys + 1; len(got) != want || got[want-1] != "E malformed "+string(tooManyGuesses) {
				t.Errorf("got %d lines ending in %q, want %d ending in the reason", len(got), got[max(0, len(got)-1):], want)
			}
			if held, _ := h.count(); held != 1000+test.keys {
				t.Errorf("%d keys are held, want %d", held, 1000+test.keys)
			}
			if s := h.node.Stats(); s.WrongTokens != maxGuesses || s.WrongTokenCuts != 1 {
				t.Errorf("got %d wrong tokens and %d disconnects, want the limit and 1", s.WrongTokens, s.WrongTokenCuts)
			}
			if !h.warned("a connection is cut that tries one token after another") {
				t.Error("no warning about the disconnect")
			}
			if all := h.node.Denials(); len(all) == 0 || all[0].Reason != DeniedGuess || all[0].Addr == "" {
				t.Errorf("got denials %+v, want a guess with an address", all)
			}
		})
	}
}

func TestGuessesAcrossManyKeysAreDetected(t *testing.T) {
	t.Parallel()
	const keys = 2000
	var g guesses
	tries := 0
	for ; g.count < maxGuesses && tries < 100*keys; tries++ {
		g.add(0, guess{key: fingerprint(tries % keys), token: uint64(1<<20 - tries/keys), issued: 1 << 20})
	}
	if g.count < maxGuesses {
		t.Errorf("counted %d of %d guesses, want the limit reached", g.count, tries)
	}
}

// Guesses are forgotten one by one, so that occasional mistakes do not add up.
func TestGuessesAreForgotten(t *testing.T) {
	t.Parallel()
	var g guesses
	for i := range uint64(10 * maxGuesses) {
		now := lockcore.Instant(i) * lockcore.Instant(guessForgottenAfter)
		if g.add(now, guess{key: 1, token: 1<<20 - i, issued: 1 << 20}); g.count > 1 {
			t.Fatalf("after %d guesses at one a minute: count = %d, want at most 1", i, g.count)
		}
	}
	for i := range uint64(50) {
		g.add(1<<60, guess{key: 1, token: i, issued: 1 << 20})
	}
	if g.forget(lockcore.Instant(1 << 60).Add(10 * guessForgottenAfter)); g.count != 40 {
		t.Errorf("got %d of 50 guesses after ten minutes, want 40", g.count)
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
				other.write(fmt.Sprintf("R %s k%d\n", tokenOf(t, line), i))
				if i%maxUnsent == 0 {
					synctest.Wait()
				}
			}
			synctest.Wait()
			other.take()
		}
		acquireAll(t, other, keys)
		for i, line := range lines {
			token := tokenOf(t, line)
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
	c.write("P\n")
	synctest.Wait()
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
			c.write(fmt.Sprintf("K %s 1 hot\nR %s hot\n", tokenOf(t, line), tokenOf(t, line)))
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
	h := startedHost(t)
	p := h.connect()
	var releases []string
	for range 2000 {
		line := fmt.Sprintf("R %s hot", p.acquire("60", "hot"))
		p.expect(line, line)
		releases = append([]string{line}, releases...)
	}
	if err := h.stop(); err != nil {
		t.Fatal(err)
	}
	h.start()
	p = h.connect()
	p.acquire("60", "hot")
	for _, line := range releases {
		p.expect(line, "E R taken hot")
	}
	p.expect("P", "P")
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
		time.Sleep(startPatience)
		synctest.Wait()
		h.start()
		synctest.Wait()
		got := slices.DeleteFunc(c.take(), func(line string) bool { return strings.HasPrefix(line, "M ") })
		if len(got) != maxGuesses+2 || got[len(got)-1] != "E malformed "+string(tooManyGuesses) {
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
	token := holdTargets(h.connect(), 1)
	sock, err := net.Dial("tcp", h.listen())
	if err != nil {
		t.Fatal(err)
	}
	p := newCaller(t, sock)
	for i := range uint64(maxGuesses + 1) {
		p.expect(fmt.Sprintf("K %d 1 shared/0", token-i), "E K taken shared/0")
	}
	if got := p.readToEnd(); len(got) != 1 || got[0] != "E malformed "+string(tooManyGuesses) {
		t.Errorf("got %q, want the reason for the disconnect", got)
	}
}
