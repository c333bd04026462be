package caddymodule

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// clusterNode is a configuration of one node of a cluster.
func clusterNode(h *home, advertise, secret string, peers ...string) string {
	return h.config(fmt.Sprintf("advertise %s\npeers %s\nsecret \"%s\"", advertise, strings.Join(peers, " "), secret))
}

// says returns how often the process has logged a sentence that begins so about a
// node, or in connection with one.
func (p *process) says(sentence, node string) int {
	p.t.Helper()
	var count int
	for line := range strings.Lines(p.output()) {
		var entry struct{ Msg, Peer, Claims string }
		if json.Unmarshal([]byte(line), &entry) != nil || !strings.HasPrefix(entry.Msg, sentence) {
			continue
		}
		if entry.Peer == node || entry.Claims == node {
			count++
		}
	}
	return count
}

func (p *process) wantSays(sentence, node string) {
	p.t.Helper()
	eventually(p.t, func() error {
		if p.says(sentence, node) == 0 {
			return fmt.Errorf("nothing is said of %s such as %q", node, sentence)
		}
		return nil
	})
}

// Two nodes work together, and a third one is configured wrongly. Both sides say what
// is wrong, once, and the two go on.
func TestProcessNodesThatAreConfiguredDifferently(t *testing.T) {
	a, b, c := newHome(t), newHome(t), newHome(t)
	peers := []string{a.addr, b.addr, c.addr}
	first := a.start(clusterNode(a, a.addr, secretText, peers...))
	second := b.start(clusterNode(b, b.addr, secretText, peers...))
	first.wantAnswers()
	second.wantSays("following the active node", a.addr)
	s := speak(t, a.addr)
	introduced := s.ask("H %s 1", "a-client-of-this-test")
	token := s.acquire("held", "3600")

	unlisted := newHome(t)
	for _, m := range []struct {
		what          string
		home          *home
		config        string
		name          string // what the third node calls itself
		there, itself string // what the first one says of it, and the other way round
		serves        string // its answer to a client
	}{
		{
			"another secret", c, clusterNode(c, c.addr, "another secret than theirs", peers...), c.addr,
			"a node that knows another secret wants to link", "peer refuses this node: it knows another secret", "E A not-ready k",
		}, {
			"the address of another node", c, clusterNode(c, b.addr, secretText, peers...), b.addr,
			"two nodes advertise the same address", "peer refuses this node: another node that advertises the same address is linked", "E A not-ready k",
		}, {
			"on nobody's list", unlisted, clusterNode(unlisted, unlisted.addr, secretText, append(peers, unlisted.addr)...), unlisted.addr,
			"a node that is not among the peers wants to link", "peer refuses this node: it does not list it among its peers", "E A not-ready k",
		}, {
			"another order", c, clusterNode(c, c.addr, secretText, c.addr, b.addr, a.addr), c.addr,
			fmt.Sprintf("a peer has another peers list: this node has %v, that one [%s %s %s]", peers, c.addr, b.addr, a.addr),
			"a peer has another peers list: ", "M " + a.addr + " A k",
		},
	} {
		third := m.home.start(m.config)
		first.wantSays(m.there, m.name)
		third.wantSays(m.itself, a.addr)
		eventually(t, func() error {
			if got := speak(t, m.home.addr).ask("A 30 try k"); got != m.serves {
				return fmt.Errorf("%s: the third node answers %q, want %q", m.what, got, m.serves)
			}
			return nil
		})
		s.wantHeld("held", token)
		third.kill()
		if there, itself := first.says(m.there, m.name), third.says(m.itself, a.addr); there != 1 || itself != 1 {
			t.Errorf("%s: the first node says it %d times, the third %d times", m.what, there, itself)
		}
	}
	if got := speak(t, a.addr).ask("H another-client-of-this-test 1"); got != introduced {
		t.Errorf("the active node introduces itself by %q, and before by %q", got, introduced)
	}
	if n := second.says("following the active node", a.addr); n != 1 {
		t.Errorf("the second node has followed %d times", n)
	}
}

// Whoever connects as a peer and is none costs the log a few lines, however often it
// comes, and the clients nothing.
func TestProcessStrangersDoNotFillTheLog(t *testing.T) {
	t.Parallel()
	h, other := newHome(t), newHome(t)
	node := h.serve(clusterNode(h, h.addr, secretText, h.addr, other.addr))
	s := speak(t, h.addr)
	token := s.acquire("held", "3600")
	before := strings.Count(node.output(), "\n")
	random := strings.Repeat("0f", 16)
	for i := range 300 {
		for _, hello := range []string{
			"PEER",
			"PEER \x1b[31m garbage",
			fmt.Sprintf("PEER 7-9 %s %s %s %s", other.addr, h.addr, random, random),
			fmt.Sprintf("PEER 1-1 stranger-%d:1 %s %s %s", i, h.addr, random, random),
			fmt.Sprintf("PEER 1-1 %s %s %s %s\nPROOF %s", other.addr, h.addr, random, random, random+random),
		} {
			stranger := speak(t, h.addr)
			stranger.say("%s", hello)
			for {
				if _, err := stranger.next(); err != nil {
					break
				}
			}
			_ = stranger.conn.Close()
		}
	}
	s.wantHeld("held", token)
	if lines := strings.Count(node.output(), "\n") - before; lines == 0 || lines > 20 {
		t.Errorf("1500 strangers made %d lines of log, want a few", lines)
	}
	if strings.Contains(node.output(), "\x1b") {
		t.Error("the log has what a terminal would obey")
	}
}
