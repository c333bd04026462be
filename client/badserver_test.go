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

// FuzzServer runs the client against a server that sends arbitrary bytes. No operation may outlive
// its context, and nothing may be left after Close.
func FuzzServer(f *testing.F) {
	const hello = "H lock/1 active - 7\nF monitor\n"
	for _, seed := range []string{
		"", "\n", "220 smtp\r\n", "HTTP/1.1 400 Bad Request\r\n\r\n", strings.Repeat("x", 5000),
		hello + "A# 9 @\nQ# 9 30 0 @\nK# 9 @\nR# 9 @\n",
		hello + "A# 9 @\n!K# 9 @\n!!E# R not-held @\n",
		hello + "A 9 @\nA 10 @\nA 11 other\n",
		hello + "A# 18446744073709551615 @\n",
		hello + "E# % too-many-keys @\nE# % taken @\nT# @\n",
		hello + "M# b.test:7301 % @\n",
		hello + "M c.test:7301 8\nM b.test:7301 18446744073709551615\n",
		"H lock/1 standby b.test:7301 7\nF monitor\n", "H lock/1 standby ? 7\nF monitor\nE# % not-ready @\n", "E H client-in-use\n", "E malformed no\n",
		hello + "Q# 9 99999999999 99999999999 @\nP#1\nX 1\n~",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, script string) {
		synctest.Test(t, func(t *testing.T) {
			net := newFakeNet()
			for _, addr := range []string{nodeA, nodeB} {
				net.listen(addr, func(l *fakeLink) { serveScript(l, script) })
			}
			c, err := newClient(t, []string{nodeA}, client.WithDialer(net.dial))
			if err != nil {
				t.Fatal(err)
			}
			runEveryOp(t, c)
			checkReturnsInTime(t, "Close", c.Close)
			synctest.Wait()
			net.checkClosed(t)
		})
	})
}

// serveScript answers each request with the next line of script, then closes the connection. In the
// script, # stands for the request's tag, % for its op and @ for its key. A leading ! waits for a
// second, and ~ closes the connection.
func serveScript(l *fakeLink, script string) {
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
		text := strings.TrimLeft(line, "!")
		time.Sleep(time.Duration(len(line)-len(text)) * time.Second)
		if before, _, hangsUp := strings.Cut(text, "~"); hangsUp {
			text, script = before, ""
		}
		answer := strings.NewReplacer("#", fmt.Sprintf("#%d", r.Tag), "%", string(rune(r.Op)), "@", string(r.Key)).Replace(text)
		if _, err := l.server.Write([]byte(answer + "\n")); err != nil {
			return
		}
	}
}

// runEveryOp runs one operation of each kind.
func runEveryOp(t *testing.T, c *client.Client) {
	t.Helper()
	checkReturnsInTime(t, "TryAcquire", func(ctx context.Context) error {
		_, err := c.TryAcquire(ctx, "tried", client.WithoutRenewal())
		return err
	})
	checkReturnsInTime(t, "Query", func(ctx context.Context) error {
		_, err := c.Query(ctx, "k")
		return err
	})
	var lock *client.Lock
	checkReturnsInTime(t, "Acquire", func(ctx context.Context) (err error) {
		lock, err = c.Acquire(ctx, "k", client.WithLease(3*time.Second))
		return err
	})
	if lock == nil {
		return
	}
	checkReturnsInTime(t, "Keep", func(ctx context.Context) error { return lock.Renew(ctx, 5*time.Second) })
	time.Sleep(10 * time.Second) // the lock is renewed or lost
	checkReturnsInTime(t, "Release", lock.Release)
}

// checkReturnsInTime checks that call does not outlive its context, and that its error has a text.
func checkReturnsInTime(t *testing.T, name string, call func(ctx context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(scaled(20, 2))*time.Second)
	defer cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		if err := call(ctx); err != nil && err.Error() == "" {
			t.Errorf("%s returned an error without a text", name)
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

func TestDialsToHintedAddressesAreRateLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		net := newFakeNet()
		net.listen(nodeA, func(l *fakeLink) {
			defer l.server.Close()
			requests := bufio.NewReader(l.server)
			if _, err := requests.ReadSlice('\n'); err != nil {
				return
			}
			_, _ = l.server.Write([]byte("H lock/1 standby ? 7\nF monitor\n"))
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
			t.Errorf("got %d dials in 1.5s, want at most 20", dials)
		}
		if len(net.dialsTo("elsewhere-999.test:7301")) == 0 {
			t.Error("the last hinted address was not dialled")
		}
		_ = c.Close(t.Context())
	})
}

// The server never reads, so the releases of its stray grants would pile up without limit.
func TestStrayGrantFloodClosesConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		net := newFakeNet()
		ended := make(chan error, 1)
		net.listen(nodeA, func(l *fakeLink) {
			defer l.server.Close()
			if _, err := bufio.NewReader(l.server).ReadSlice('\n'); err != nil || l.index > 0 {
				return
			}
			_, err := l.server.Write([]byte("H lock/1 active - 7\nF monitor\n"))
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
			t.Error("the connection is still open after 10 MB of grants")
		}
		_ = c.Close(t.Context())
	})
}
