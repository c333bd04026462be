package client

import (
	"net"
	"testing"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// narrowSocket takes a limited number of bytes without blocking.
type narrowSocket struct {
	net.Conn
	space int
	got   string
}

func (s *narrowSocket) TryWrite(p []byte) (int, error) {
	n := min(len(p), s.space)
	s.space, s.got = s.space-n, s.got+string(p[:n])
	return n, nil
}

func sendQuery(t *testing.T, cn *conn, key string) {
	t.Helper()
	c := cn.link.client
	cl := c.newCall(wire.OpQuery, c.newTag(), key)
	if err := cn.send(t.Context(), cl, nil); err != nil {
		t.Fatal(err)
	}
	cn.forget(cl)
}

func TestFewCallersWriteTheirOwnRequestsInOrder(t *testing.T) {
	t.Parallel()
	const both = "Q#1 a\nQ#2 b\n"
	for _, test := range []struct {
		name        string
		ops         int64
		space, want int // want is how many bytes the callers write
	}{
		{"few callers", maxDirectOps, len(both), len(both)},
		{"many callers", maxDirectOps + 1, len(both), 0},
		{"full socket", 1, 0, 0},
		{"partial write", 1, 2, 2},
	} {
		withIdleConn(t, func(t *testing.T, c *Client, cn *conn) {
			c.inflight.Add(test.ops)
			defer c.inflight.Add(-test.ops)
			sock := &narrowSocket{Conn: cn.raw, space: test.space}
			cn.sock = sock
			sendQuery(t, cn, "a")
			batch := string(cn.swapBuffers())
			sock.space = len(both) // The second request must still not overtake that batch.
			sendQuery(t, cn, "b")
			batch += string(cn.swapBuffers())
			if woken := len(cn.wakeWriter) > 0; sock.got != both[:test.want] || batch != both[test.want:] || woken != (batch != "") {
				t.Errorf("%s: the callers wrote %q and left %q, want %q and %q; the writer was woken: %t",
					test.name, sock.got, batch, both[:test.want], both[test.want:], woken)
			}
		})
	}
}

func TestConnectionKeepsItsTurnOnlyWhileItCollectsABatch(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, cn *conn) {
		other := new(conn)
		c.router.usable.Store(&[]*conn{other, cn})
		expect := func(when string, want ...*conn) {
			for i, want := range want {
				if c.router.pick(c.nextTurn(), nil) != want {
					t.Errorf("%s: attempt %d got the wrong connection", when, i)
				}
			}
		}
		expect("while idle", cn, other, cn)
		sendQuery(t, cn, "a")
		expect("while it collects", cn, cn)
		cn.swapBuffers()
		sendQuery(t, cn, "b")
		expect("while its write is stuck", other, cn, other)
	})
}
