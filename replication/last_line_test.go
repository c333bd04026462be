package replication

import (
	"io"
	"net"
	"testing"
)

// forEachReader runs test with a socket read by an event loop and one read by a goroutine, each
// with and without TLS. raw is the client's TCP socket.
func forEachReader(t *testing.T, test func(t *testing.T, h *host, client halfCloser, raw *net.TCPConn)) {
	secure := newTLS()
	for name, hidden := range map[string]bool{"an event loop": false, "a goroutine": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := startedHost(t)
			raw, sock := narrowPair(t)
			if hidden {
				h.serve(struct{ halfCloser }{sock})
			} else {
				h.serve(sock)
			}
			test(t, h, raw, raw)
		})
		t.Run(name+", with TLS", func(t *testing.T) {
			t.Parallel()
			h := startedHost(t)
			raw, sock := narrowPair(t)
			below := net.Conn(sock)
			if hidden {
				below = struct{ net.Conn }{sock}
			}
			secured, above := secure(t, raw, below)
			h.serve(above)
			test(t, h, secured, raw)
		})
	}
}

func TestHalfCloseTerminatesLastLine(t *testing.T) {
	t.Parallel()
	forEachReader(t, func(t *testing.T, h *host, client halfCloser, _ *net.TCPConn) {
		p := newCaller(t, client)
		release := "R " + p.acquire("30", "k") + " k"
		p.expect("P", "P") // An event loop takes over after the first request.
		if _, err := io.WriteString(client, release); err != nil {
			t.Fatal(err)
		}
		_ = client.CloseWrite()
		if got, err := io.ReadAll(p.lines); string(got) != release+"\n" || err != nil {
			t.Errorf("got %q, %v; want the release confirmed", got, err)
		}
		if !h.isEmpty() {
			t.Error("the lock is still held")
		}
	})
}

// A line that looks complete may have been truncated.
func TestBrokenConnectionDropsUnterminatedLine(t *testing.T) {
	t.Parallel()
	forEachReader(t, func(t *testing.T, h *host, client halfCloser, raw *net.TCPConn) {
		p := newCaller(t, client)
		token := p.acquire("30", "k")
		p.expect("P", "P")
		if _, err := io.WriteString(client, "R "+token+" k"); err != nil {
			t.Fatal(err)
		}
		if client == halfCloser(raw) {
			_ = raw.SetLinger(0)
			_ = raw.Close() // a reset
		} else {
			_ = raw.CloseWrite() // without a TLS close_notify
		}
		h.served.Wait()
		if held, _ := h.count(); held != 1 {
			t.Errorf("got %d locks, want 1", held)
		}
	})
}
