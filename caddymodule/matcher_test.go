package caddymodule

import (
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/mholt/caddy-l4/layer4"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

func TestMatcherRecognizesFirstBytes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		bytes string
		match bool
		err   error
	}{
		{"", false, layer4.ErrConsumedAllPrefetchedBytes},
		{"A", false, layer4.ErrConsumedAllPrefetchedBytes},
		{"A 30 0 orders/42\n", true, nil},
		{"A#1 30 0 orders/42\n", true, nil},
		{"H 7Qe2mVtKx0Yp4LrWc9sNda 1\n", true, nil},
		{"P\n", true, nil},
		{"PEER", true, nil},
		{"GET / HTTP/1.1\r\n", false, nil},
		{"PUT / HTTP/1.1\r\n", false, nil},
		{"\x16\x03\x01\x02\x00", false, nil},
		{"SSH-2.0-OpenSSH_9.6\r\n", false, nil},
	} {
		near, far := net.Pipe()
		cx := layer4.WrapConnection(near, []byte(c.bytes), zap.NewNop())
		match, err := new(Matcher).Match(cx)
		if match != c.match || !errors.Is(err, c.err) {
			t.Errorf("%q: match %t, %v; want %t, %v", c.bytes, match, err, c.match, c.err)
		}
		if got := string(cx.MatchingBytes()); got != c.bytes {
			t.Errorf("%q: the matcher left %q for others", c.bytes, got)
		}
		_ = near.Close()
		_ = far.Close()
	}
}

func TestMatchedBytesReachHandler(t *testing.T) {
	addr := ports.Free(t)
	run(t, `{
	admin off
	layer4 {
		`+addr+` {
			@lock lock
			route @lock {
				lock
			}
			route {
				echo
			}
		}
	}
}`)
	s := nodetest.Dial(t, addr)
	for _, piece := range []string{"A#", "7 30 0 or"} {
		if _, err := s.Conn.Write([]byte(piece)); err != nil {
			t.Fatal(err)
		}
	}
	s.Send("ders/42")
	s.ReceiveGrant("orders/42")
	nodetest.Dial(t, addr).Expect("hello", "hello")
}

func TestPeerDialNamesAListenerThatMatchesOnlyPlaintext(t *testing.T) {
	addr := ports.Free(t)
	run(t, "{\nadmin off\nlock {\npeer_tls\n}\nlayer4 {\n"+addr+" {\n@lock lock\nroute @lock {\nlock\n}\n}\n}\n}\n")

	_, err := nodeEnv(t).Cluster.Dial(t.Context(), addr)
	if err == nil || !strings.Contains(err.Error(), "the peer accepts no TLS") {
		t.Errorf("got %v, want an error that says that the peer accepts no TLS", err)
	}
}
