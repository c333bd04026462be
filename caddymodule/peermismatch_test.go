package caddymodule

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// clusterNode is a configuration of one node of a cluster.
func clusterNode(h *home, advertise, secret string, peers ...string) string {
	return h.config(fmt.Sprintf("advertise %s\npeers %s\nsecret \"%s\"", advertise, strings.Join(peers, " "), secret))
}

// countLogged returns the number of log lines about node that contain text.
func (p *process) countLogged(text, node string) int {
	p.t.Helper()
	var count int
	for line := range strings.Lines(p.Log()) {
		var entry struct{ Peer, Claims string }
		if json.Unmarshal([]byte(line), &entry) != nil || !strings.Contains(line, text) {
			continue
		}
		if entry.Peer == node || entry.Claims == node {
			count++
		}
	}
	return count
}

func (p *process) wantLogged(text, node string) {
	p.t.Helper()
	caddytest.Await(p.t, func() error {
		if p.countLogged(text, node) == 0 {
			return fmt.Errorf("no log line about %s contains %s", node, text)
		}
		return nil
	})
}

// rejection returns the log fields of a rejected peer link.
func rejection(event, reason string) string {
	return fmt.Sprintf(`"event":%q,"reason":%q`, event, reason)
}

// A misconfigured third node tries to join two healthy ones. Each side logs the problem once, and
// the healthy nodes are unaffected.
func TestProcessMisconfiguredPeerIsLoggedOnce(t *testing.T) {
	t.Parallel()
	a, b, c := newHome(t), newHome(t), newHome(t)
	peers := []string{a.addr, b.addr, c.addr}
	first := a.start(clusterNode(a, a.addr, secretText, peers...))
	second := b.start(clusterNode(b, b.addr, secretText, peers...))
	first.AwaitReady(first.home.addr)
	second.wantLogged(`"event":"following"`, a.addr)
	s := nodetest.Dial(t, a.addr)
	hello := s.Call(fmt.Sprintf("H %s 1", "a-client-of-this-test"))
	token := s.Acquire("3600", "held")

	unlisted := newHome(t)
	for _, m := range []struct {
		what             string
		home             *home
		config           string
		name             string // the third node's advertised address
		onFirst, onThird string // expected in the first and the third node's log
		reply            string // the third node's reply to an acquire
	}{
		{
			"another secret", c, clusterNode(c, c.addr, "another secret than theirs", peers...), c.addr,
			rejection("link-refused", "secret"), rejection("refused-by-peer", "secret"), "E A not-ready k",
		}, {
			"the address of another node", c, clusterNode(c, b.addr, secretText, peers...), b.addr,
			rejection("link-refused", "address-taken"), rejection("refused-by-peer", "address-taken"), "E A not-ready k",
		}, {
			"not in the peers list", unlisted, clusterNode(unlisted, unlisted.addr, secretText, append(peers, unlisted.addr)...), unlisted.addr,
			rejection("link-refused", "unknown-node"), rejection("refused-by-peer", "unknown-node"), "E A not-ready k",
		}, {
			"another order", c, clusterNode(c, c.addr, secretText, c.addr, b.addr, a.addr), c.addr,
			fmt.Sprintf("this node has %v, the peer has [%s %s %s]", peers, c.addr, b.addr, a.addr),
			`"event":"peers-lists-differ"`, "M " + a.addr + " A k",
		},
	} {
		third := m.home.start(m.config)
		first.wantLogged(m.onFirst, m.name)
		third.wantLogged(m.onThird, a.addr)
		poll.UntilNil(t, func() error {
			if got := nodetest.Dial(t, m.home.addr).Call("A 30 try k"); got != m.reply {
				return fmt.Errorf("%s: the third node answers %q, want %q", m.what, got, m.reply)
			}
			return nil
		})
		s.ExpectHolder(token, "held")
		third.Kill()
		if onFirst, onThird := first.countLogged(m.onFirst, m.name), third.countLogged(m.onThird, a.addr); onFirst != 1 || onThird != 1 {
			t.Errorf("%s: got %d lines on the first node and %d on the third, want 1 each", m.what, onFirst, onThird)
		}
	}
	if got := nodetest.Dial(t, a.addr).Call("H another-client-of-this-test 1"); got != hello {
		t.Errorf("hello reply: got %q, want the unchanged %q", got, hello)
	}
	if n := second.countLogged(`"event":"following"`, a.addr); n != 1 {
		t.Errorf("the second node started following %d times, want 1", n)
	}
}

func TestProcessFakePeersDoNotFloodLog(t *testing.T) {
	t.Parallel()
	h, other := newHome(t), newHome(t)
	node := h.serve(clusterNode(h, h.addr, secretText, h.addr, other.addr))
	s := nodetest.Dial(t, h.addr)
	token := s.Acquire("3600", "held")
	before := strings.Count(node.Log(), "\n")
	random := strings.Repeat("0f", 16)
	rounds := effort.Of(60, 300)
	for i := range rounds {
		for _, hello := range []string{
			"PEER",
			"PEER \x1b[31m garbage",
			fmt.Sprintf("PEER 7-9 %s %s %s %s", other.addr, h.addr, random, random),
			fmt.Sprintf("PEER 1-1 stranger-%d:1 %s %s %s", i, h.addr, random, random),
			fmt.Sprintf("PEER 1-1 %s %s %s %s\nPROOF %s", other.addr, h.addr, random, random, random+random),
		} {
			fake := nodetest.Dial(t, h.addr)
			fake.Send(hello)
			for {
				if _, err := fake.TryReceive(); err != nil {
					break
				}
			}
			fake.HangUp()
		}
	}
	s.ExpectHolder(token, "held")
	if lines := strings.Count(node.Log(), "\n") - before; lines == 0 || lines > 20 {
		t.Errorf("%d rounds of fake peers caused %d log lines, want 1 to 20", rounds, lines)
	}
	if strings.Contains(node.Log(), "\x1b") {
		t.Error("the log contains a terminal escape sequence")
	}
}
