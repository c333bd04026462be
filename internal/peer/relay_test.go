package peer

import (
	"errors"
	"io"
	"net"
	"testing"
)

// linkedPair returns two linked nodes. Node a passes relays to serve, which may be nil.
func linkedPair(t *testing.T, serve func(net.Conn, string)) (a, b *node) {
	_, nodes := clusterOf(t, "a", "b")
	a, b = nodes[0], nodes[1]
	a.cfg.ServeRelay = serve
	startInOrder(t, a, b)
	awaitLink(t, a, b)
	return a, b
}

func TestRelayNamesItsDiallerAndOutlivesTheLinks(t *testing.T) {
	t.Parallel()
	a, b := linkedPair(t, func(conn net.Conn, from string) {
		_, _ = io.WriteString(conn, from)
		_, _ = io.CopyN(conn, conn, 1)
	})
	link := a.link("b")
	conn, err := DialRelay(t.Context(), b.cfg, "a")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if a.link("b") != link {
		t.Error("the relay replaced the link")
	}
	a.links.Close()
	_, _ = io.WriteString(conn, "!")
	if got, _ := io.ReadAll(conn); string(got) != "b!" {
		t.Errorf("got %q, want %q", got, "b!")
	}
}

func TestRelayNeedsTheSecretAndAListedAddress(t *testing.T) {
	t.Parallel()
	_, b := linkedPair(t, func(net.Conn, string) { t.Error("a stranger's relay was served") })
	wrongSecret, unlisted := b.cfg, b.cfg
	wrongSecret.Secrets, unlisted.Self = []string{"a guess"}, "c"
	for code, cfg := range map[refusal]Config{codeSecret: wrongSecret, codeUnknownNode: unlisted} {
		if _, err := DialRelay(t.Context(), cfg, "a"); !errors.Is(err, rejectedByPeer(code)) {
			t.Errorf("got %v, want the refusal %s", err, code)
		}
	}
}
