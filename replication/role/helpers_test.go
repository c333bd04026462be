package role

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// The timing of all tests. clock is the wall time in seconds, and so the first generation.
const (
	heartbeat = 100 * time.Millisecond
	timeout   = 1000 * time.Millisecond
	failback  = 5000 * time.Millisecond
	clock     = 1_800_000_000
)

// node is a machine with a fake clock and a record of its outputs.
type node struct {
	*Machine
	t  *testing.T
	at Observed
	// outputs are the outputs that the test has not checked yet. Heartbeats go to sent instead.
	outputs []string
	sent    map[string]*Heartbeat
	// messages and events are the texts and the names of the log lines.
	messages, events []string
}

// newNode returns a machine that has not been started. The first of the peers has
// the highest priority.
func newNode(t *testing.T, self string, peers ...string) *node {
	n := &node{t: t, sent: map[string]*Heartbeat{}}
	n.at = Observed{Now: lockcore.Instant(time.Hour), Wall: time.Unix(clock, 0)}
	n.Machine = New(n.config(self, peers...))
	return n
}

func (n *node) config(self string, peers ...string) Config {
	return Config{Self: self, Peers: peers, Heartbeat: heartbeat, FailureTimeout: timeout, FailbackDelay: failback}
}

// started is like newNode but also starts the machine.
func started(t *testing.T, self string, peers ...string) *node {
	n := newNode(t, self, peers...)
	n.step(Started{})
	n.expect("buffer")
	return n
}

// step passes an event to the machine and records the outputs.
func (n *node) step(e Event) {
	outputs := n.Step(n.at, e)
	for i := range outputs {
		o := &outputs[i]
		switch {
		case o.Kind == Log:
			n.messages = append(n.messages, strings.TrimSuffix(o.Text+": "+o.Detail, ": "))
			n.events = append(n.events, textIf(o.Warn, "warn ")+o.Event+" "+o.Peer)
			continue
		case o.Kind == Send && o.Message.Heartbeat != nil:
			n.sent[o.Peer] = o.Message.Heartbeat
			continue
		case o.Kind == Promote, o.Kind == BumpGeneration:
			n.at.Copy = oplog.Position{Generation: o.Generation}
		}
		n.outputs = append(n.outputs, formatOutput(o))
	}
}

func formatOutput(o *Output) string {
	switch o.Kind {
	case Send:
		switch m := &o.Message; {
		case m.Ask != 0:
			return "ask " + o.Peer
		case m.Offer != nil:
			return "offer " + o.Peer
		case m.Ready != 0:
			return "ready " + o.Peer
		case m.TakeOver != 0:
			return "take over " + o.Peer
		}
	case CloseLink:
		return "close " + o.Peer
	case Join:
		return fmt.Sprintf("join %s %d", o.Peer, o.Generation)
	case Redirect:
		return fmt.Sprintf("redirect %s %d", o.Peer, o.Generation)
	case Buffer:
		return "buffer"
	case Fetch:
		return "fetch " + o.Peer
	case Promote:
		return fmt.Sprintf("promote %d%s", o.Generation, textIf(o.Planned, " planned"))
	case BumpGeneration:
		return fmt.Sprintf("bump %d", o.Generation)
	case Freeze:
		return "freeze"
	case Thaw:
		return "thaw" + textIf(o.Paused, " paused")
	case ForgetPeer:
		return "forget " + o.Peer
	case Demote:
		return "demote" + textIf(o.Rival, " rival")
	}
	return fmt.Sprintf("%+v", *o)
}

func textIf(is bool, text string) string {
	if is {
		return text
	}
	return ""
}

// expect checks the outputs since the previous call.
func (n *node) expect(want ...string) {
	n.t.Helper()
	if !slices.Equal(n.outputs, want) {
		n.t.Fatalf("%s (%s): got outputs %q, want %q\nlog: %q", n.cfg.Self, n.Role(), n.outputs, want, n.messages)
	}
	n.outputs = nil
}

func (n *node) expectRole(want Role) {
	n.t.Helper()
	if n.Role() != want {
		n.t.Fatalf("%s is %s, want %s\nlog: %q", n.cfg.Self, n.Role(), want, n.messages)
	}
}

// run advances the clock by d and ticks whenever a tick is due. The given peers stay live.
func (n *node) run(d time.Duration, alive ...string) {
	end := n.at.Now.Add(d)
	for n.at.Now < end {
		for _, addr := range alive {
			n.Heard(n.at.Now, addr)
		}
		n.pause(min(n.Due(), end).Since(n.at.Now))
		n.tick()
	}
}

// pause advances the clock without a tick.
func (n *node) pause(d time.Duration) {
	n.at.Now = n.at.Now.Add(d)
	n.at.Wall = n.at.Wall.Add(d)
}

func (n *node) tick() { n.step(Tick{}) }

func (n *node) linked(addrs ...string) {
	for _, addr := range addrs {
		n.step(LinkUp{Peer: addr})
	}
}

// crashed simulates the end of a peer's process: its link breaks and a dial is refused.
func (n *node) crashed(addr string) {
	n.step(LinkDown{Peer: addr})
	n.step(DialFailed{Peer: addr, Refused: true})
}

func (n *node) receive(from string, m Message) { n.step(Received{Peer: from, Message: m}) }

// heartbeatFrom delivers a heartbeat. By default the sender is a standby and a candidate, and has
// the same peers list.
func (n *node) heartbeatFrom(from string, h Heartbeat) {
	if h.Role == "" {
		h.Role = Standby
	}
	if h.Peers == nil {
		h.Peers = n.cfg.Peers
	}
	h.Candidate = !h.Stopping
	if h.Role.leads() {
		h.Active = from
	}
	n.receive(from, Message{Heartbeat: &h})
}

// answerFrom delivers a heartbeat that answers the latest Ask.
func (n *node) answerFrom(from string, h Heartbeat) {
	h.Answers = n.peer(from).asked
	n.heartbeatFrom(from, h)
}
