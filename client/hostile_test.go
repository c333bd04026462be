package client_test

import (
	"bufio"
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// FuzzServer reads bytes as what a server says that may be none, or one that lies. Whatever
// it says, no call of the client lasts longer than its context, and once the client is closed
// nothing of it is left.
func FuzzServer(f *testing.F) {
	const hello = "H lock/1 active - 7\n"
	for _, seed := range []string{
		"", "\n", "220 smtp\r\n", "HTTP/1.1 400 Bad Request\r\n\r\n", strings.Repeat("x", 5000),
		hello + "A# 9 @\nQ# 9 30 0 @\nK# 9 @\nR# 9 @\n",
		hello + "A# 9 @\n!K# 9 @\n!!E# R not-held @\n",
		hello + "A 9 @\nA 10 @\nA 11 other\n",
		hello + "A# 18446744073709551615 @\n",
		hello + "E# % too-many-keys @\nE# % taken @\nT# @\n",
		hello + "M# b.test:7301 % @\n",
		hello + "M c.test:7301 8\nM b.test:7301 18446744073709551615\n",
		"H lock/1 standby b.test:7301 7\n", "H lock/1 standby ? 7\nE# % not-ready @\n", "E H client-in-use\n", "E malformed no\n",
		hello + "Q# 9 99999999999 99999999999 @\nP#1\nX 1\n~",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, script string) {
		synctest.Test(t, func(t *testing.T) {
			net := newFakeNet()
			for _, addr := range []string{nodeA, nodeB} {
				net.listen(addr, func(l *link) { impostor(l, script) })
			}
			c, err := newClient(t, []string{nodeA}, client.WithDialer(net.dial))
			if err != nil {
				t.Fatal(err)
			}
			useAll(t, c)
			inTime(t, "Close", c.Close)
			synctest.Wait()
			net.checkClosed(t)
		})
	})
}

// impostor answers each request by the next line of a script, and hangs up at its end. In
// the script # stands for the tag of the request, % for its op and @ for its key; ! lets a
// second pass, and ~ hangs up.
func impostor(l *link, script string) {
	defer l.server.Close()
	requests := bufio.NewReaderSize(l.server, wire.MaxLine)
	for len(script) > 0 {
		request, err := requests.ReadSlice('\n')
		if err != nil {
			return
		}
		var r wire.Request
		_ = wire.ParseRequest(request[:len(request)-1], &r)
		line, rest, _ := strings.Cut(script, "\n")
		script = rest
		said := strings.TrimLeft(line, "!")
		time.Sleep(time.Duration(len(line)-len(said)) * time.Second)
		if before, _, hangsUp := strings.Cut(said, "~"); hangsUp {
			said, script = before, ""
		}
		answer := strings.NewReplacer("#", fmt.Sprintf("#%d", r.Tag), "%", string(rune(r.Op)), "@", string(r.Key)).Replace(said)
		if _, err := l.server.Write([]byte(answer + "\n")); err != nil {
			return
		}
	}
}

// useAll makes one call of every kind.
func useAll(t *testing.T, c *client.Client) {
	t.Helper()
	inTime(t, "TryAcquire", func(ctx context.Context) error {
		_, err := c.TryAcquire(ctx, "tried", client.WithoutRenewal())
		return err
	})
	inTime(t, "Query", func(ctx context.Context) error {
		_, err := c.Query(ctx, "k")
		return err
	})
	var lock *client.Lock
	inTime(t, "Acquire", func(ctx context.Context) (err error) {
		lock, err = c.Acquire(ctx, "k", client.WithLease(3*time.Second))
		return err
	})
	if lock == nil {
		return
	}
	inTime(t, "Keep", func(ctx context.Context) error { return lock.Keep(ctx, 5*time.Second) })
	time.Sleep(10 * time.Second) // it is renewed, or lost
	inTime(t, "Release", lock.Release)
}

// inTime makes a call that must not outlive its context. What it returns can be shown.
func inTime(t *testing.T, name string, call func(ctx context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(scaled(20, 2))*time.Second)
	defer cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := call(ctx); err != nil && err.Error() == "" {
			t.Errorf("%s fails without a word", name)
		}
	}()
	<-ctx.Done()
	synctest.Wait()
	select {
	case <-ended:
	default:
		t.Fatalf("%s outlives its context", name)
	}
}

// A server that names one address after the other must not have the client knock at all of
// them.
func TestAServerCannotHaveTheClientDialWithoutAPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		net := newFakeNet()
		net.listen(nodeA, func(l *link) {
			defer l.server.Close()
			requests := bufio.NewReader(l.server)
			if _, err := requests.ReadSlice('\n'); err != nil {
				return
			}
			_, _ = l.server.Write([]byte("H lock/1 standby ? 7\n"))
			for i := range 1000 {
				_, _ = fmt.Fprintf(l.server, "M elsewhere-%d.test:7301 %d\n", i, 8+i)
				time.Sleep(time.Millisecond)
			}
			_, _ = requests.ReadSlice(0)
		})
		c, err := newClient(t, []string{nodeA}, client.WithDialer(net.dial))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(1500 * time.Millisecond)
		if dials := c.Stats().Dials; dials > 20 {
			t.Errorf("within 1.5 seconds the client dials %d times", dials)
		}
		if len(net.dialsTo("elsewhere-999.test:7301")) == 0 {
			t.Error("the last address named is not dialled")
		}
		_ = c.Close(t.Context())
	})
}

// A server that grants what nobody asked for, and reads nothing, must not have the client
// gather what it has to say to that for ever.
func TestAServerThatReadsNothingLosesItsConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		net := newFakeNet()
		ended := make(chan error, 1)
		net.listen(nodeA, func(l *link) {
			defer l.server.Close()
			if _, err := bufio.NewReader(l.server).ReadSlice('\n'); err != nil || l.index > 0 {
				return
			}
			_, err := l.server.Write([]byte("H lock/1 active - 7\n"))
			key := strings.Repeat("k", 1000)
			for token := 1; err == nil && token < 10_000; token++ {
				_, err = fmt.Fprintf(l.server, "A %d %s\n", token, key)
			}
			ended <- err
		})
		c, err := newClient(t, []string{nodeA}, client.WithDialer(net.dial))
		if err != nil {
			t.Fatal(err)
		}
		if err := <-ended; err == nil {
			t.Error("after 10 MB of grants the client still listens")
		}
		_ = c.Close(t.Context())
	})
}
