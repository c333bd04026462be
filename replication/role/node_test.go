package role

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
)

// The times of every test. The generation of a node that becomes active first is
// that of the clock.
const (
	heartbeat = 100 * time.Millisecond
	timeout   = 1000 * time.Millisecond
	failback  = 5000 * time.Millisecond
	clock     = 1_800_000_000
)

// node is a machine in a test, the moment it lives in, and what it has wanted.
type node struct {
	*Machine
	t  *testing.T
	at Observed
	// wants are the outputs that were not looked at yet, but for heartbeats, which
	// are in told.
	wants []string
	told  map[string]*Heartbeat
	// notes and events are the texts and the names of the log lines.
	notes, events []string
}

// newNode returns a machine that has not been started. The first of the peers has
// the highest priority.
func newNode(t *testing.T, self string, peers ...string) *node {
	n := &node{t: t, told: map[string]*Heartbeat{}}
	n.at = Observed{Now: lockcore.Instant(time.Hour), Wall: time.Unix(clock, 0)}
	n.Machine = New(n.config(self, peers...))
	return n
}

func (n *node) config(self string, peers ...string) Config {
	return Config{Self: self, Peers: peers, Heartbeat: heartbeat, FailureTimeout: timeout, FailbackDelay: failback}
}

// started is newNode for one that has begun to listen.
func started(t *testing.T, self string, peers ...string) *node {
	n := newNode(t, self, peers...)
	n.take(n.Start(n.at, 0))
	n.expect("park")
	return n
}

// take carries out what the machine wants, as far as a test can.
func (n *node) take(outputs []Output) {
	for i := range outputs {
		o := &outputs[i]
		switch {
		case o.Kind == Log:
			n.notes = append(n.notes, o.Text)
			n.events = append(n.events, mark(o.Warn, "warn ")+o.Event+" "+o.Peer)
			continue
		case o.Kind == Send && o.Message.Heartbeat != nil:
			n.told[o.Peer] = o.Message.Heartbeat
			continue
		case o.Kind == Promote, o.Kind == BumpGeneration:
			n.at.Copy = oplog.Position{Generation: o.Generation}
		}
		n.wants = append(n.wants, text(o))
	}
}

// text is an output for people to read.
func text(o *Output) string {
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
		return "park"
	case Fetch:
		return "fetch " + o.Peer
	case Promote:
		return fmt.Sprintf("promote %d%s", o.Generation, mark(o.Planned, " planned"))
	case BumpGeneration:
		return fmt.Sprintf("raise %d", o.Generation)
	case Freeze:
		return "freeze"
	case Thaw:
		return "thaw" + mark(o.Paused, " paused")
	case ForgetPeer:
		return "dismiss " + o.Peer
	case Demote:
		return "demote" + mark(o.Rival, " rival")
	}
	return fmt.Sprintf("%+v", *o)
}

func mark(is bool, text string) string {
	if is {
		return text
	}
	return ""
}

// expect fails the test unless the machine has wanted exactly this since it was last
// looked at.
func (n *node) expect(want ...string) {
	n.t.Helper()
	if !slices.Equal(n.wants, want) {
		n.t.Fatalf("%s (%s) wants %q, want %q\nnotes: %q", n.cfg.Self, n.Role(), n.wants, want, n.notes)
	}
	n.wants = nil
}

func (n *node) expectRole(want Role) {
	n.t.Helper()
	if n.Role() != want {
		n.t.Fatalf("%s is %s, want %s\nnotes: %q", n.cfg.Self, n.Role(), want, n.notes)
	}
}

// after lets time go by. The machine is called whenever it wants to be, and those
// given are heard of all the time.
func (n *node) after(d time.Duration, alive ...string) {
	end := n.at.Now.Add(d)
	for n.at.Now < end {
		for _, addr := range alive {
			n.Heard(n.at.Now, addr)
		}
		n.pass(min(n.Due(), end).Since(n.at.Now))
		n.tick()
	}
}

// pass lets time go by that the machine does not get to see.
func (n *node) pass(d time.Duration) {
	n.at.Now = n.at.Now.Add(d)
	n.at.Wall = n.at.Wall.Add(d)
}

func (n *node) tick() { n.take(n.Tick(n.at)) }

func (n *node) linked(addrs ...string) {
	for _, addr := range addrs {
		n.take(n.Linked(n.at, addr))
	}
}

// crashed is for a peer whose process has ended: its link breaks, and it is refused.
func (n *node) crashed(addr string) {
	n.take(n.Unlinked(n.at, addr))
	n.take(n.DialFailed(n.at, addr, true, false))
}

func (n *node) gets(from string, m Message) { n.take(n.Receive(n.at, from, m)) }

// hears has a peer tell of itself. What is not told is as with a standby that knows
// of nobody: it has the same peers list, and may become active.
func (n *node) hears(from string, h Heartbeat) {
	if h.Role == "" {
		h.Role = Standby
	}
	if h.Peers == nil {
		h.Peers = n.cfg.Peers
	}
	h.Candidate = !h.Stopping
	if h.Role.reigns() {
		h.Active = from
	}
	n.gets(from, Message{Heartbeat: &h})
}

// answers has a peer answer what it was asked last.
func (n *node) answers(from string, h Heartbeat) {
	h.Answers = n.peer(from).asked
	n.hears(from, h)
}
