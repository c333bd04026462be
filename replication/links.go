package replication

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/peer"
	"github.com/caddylock/caddylock/replication/role"
)

// link is the connection to a peer, and what is to be sent on it.
type link struct {
	wire Link
	addr string

	mu sync.Mutex
	// queued are frames that are to be sent before anything else.
	queued []byte
	// standby is set while the peer gets a copy from this node.
	standby *standby
	// memory is how many bytes of locks and waiters the peer has room for; 0 if it has said
	// nothing. It is guarded by control.mu.
	memory int64
	// ack is what the peer has to be told of this node's copy.
	ack    oplog.AckFrame
	ackDue bool
	// secretDiffers: the peer proves a secret that this node does not know. It is guarded by
	// control.mu.
	secretDiffers bool
	// settings are what the peer has told over this link, nil for nothing yet; toldSettings is
	// which configuration it was told. They are guarded by control.mu.
	settings     map[string]string
	toldSettings configuration

	// postponed are the peer's grants that wait until this node decides, and what
	// came behind them. It is guarded by control.mu.
	postponed [][]byte
	// conflicts are the keys that turn out to have been granted here, too, until they are
	// reported. They are guarded by control.mu.
	conflicts []Event
	// What the peer has told as a latecomer, or for the sake of latecomers. It is guarded by
	// control.mu. told: it has sent a heartbeat over this link, and takesUp is what that said.
	// stored is the generation in which the locks were stored that it sends; 0 if it sends none.
	// kept is how many of them are held again.
	told, takesUp bool
	// stoppedFor is how long ago that was.
	stored     uint64
	stoppedFor time.Duration
	kept       int
	lost       lostLocks
	// offered is what the peer remembers for latecomers, as far as it has told it before it
	// offers to hand off.
	offered []decisionsMessage
}

// Why links are ended.
var (
	errSilent  = errors.New("the peer was silent for too long")
	errBehind  = errors.New("the standby has fallen too far behind")
	errStalled = errors.New("the standby has acknowledged nothing for too long")
	errGap     = errors.New("entries are missing")
	errNotNow  = errors.New("this node does not decide now")
	errAnew    = errors.New("the link is made anew")
	errEnded   = errors.New("the node has ended")
)

// maxKeptBuffer is the size above which a buffer is given back once it is empty.
const maxKeptBuffer = 16 << 10

// queue adds a frame that is to be sent soon.
func (l *link) queue(frame []byte) {
	l.mu.Lock()
	l.queued = peer.AppendFrame(l.queued, frame)
	l.mu.Unlock()
	l.wire.Wake()
}

// queueParts is queue for all that is unsent.
func (l *link) queueParts(p *parts) {
	if p.empty() {
		return
	}
	l.mu.Lock()
	for !p.empty() {
		l.queued = p.send(l.queued)
	}
	l.mu.Unlock()
	l.wire.Wake()
}

// events are the node's ear for its links.
type events struct{ node *Node }

// Up implements [LinkEvents].
func (e events) Up(w Link) {
	n := e.node
	c := &n.control
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &link{wire: w, addr: w.Addr()}
	if c.machine == nil {
		n.sayFarewell(l)
		return
	}
	c.links[w.Addr()] = l
	delete(c.failures, w.Addr())
	n.pulling.Store(w, l)
	n.step(role.LinkUp{Peer: w.Addr()})
}

// sayFarewell is for a link that comes up once the node has ended. It may replace another one, and
// what was said there is lost: that the node stops as planned, so that its peer does not take it for
// dead. The link ends with the others. It is called with control.mu held.
func (n *Node) sayFarewell(l *link) {
	farewell := n.control.farewell
	if farewell == nil {
		l.wire.Close(errEnded)
		return
	}
	n.pulling.Store(l.wire, l)
	l.queue(oplog.AppendControl(nil, role.Message{Heartbeat: n.complete(farewell, l.addr)}))
}

// Down implements [LinkEvents].
func (e events) Down(w Link, _ error) {
	n := e.node
	c := &n.control
	n.pulling.Delete(w)
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.links[w.Addr()]
	if l == nil || l.wire != w || c.machine == nil {
		// Once the node has ended, no reply that waits for the peer leaves any more.
		return
	}
	n.forgetLink(l)
	n.step(role.LinkDown{Peer: w.Addr()})
}

// forgetLink ends everything that waits for a link. It is called with control.mu held.
func (n *Node) forgetLink(l *link) {
	delete(n.control.links, l.addr)
	n.dropStandby(l)
	n.reportConflicts(l)
	n.merged(l.addr)
}

// DialFailed implements [LinkEvents].
func (e events) DialFailed(addr string, why peer.Failure, err error) {
	n := e.node
	n.control.mu.Lock()
	defer n.control.mu.Unlock()
	n.control.failures[addr] = err
	if why == peer.Unlisted {
		n.step(role.Delisted{Peer: addr})
		return
	}
	n.step(role.DialFailed{Peer: addr, Refused: why == peer.Refused, Rejected: why == peer.Rejected})
}

// Frame implements [LinkEvents].
func (e events) Frame(w Link, frame []byte) error {
	n := e.node
	c := &n.control
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.links[w.Addr()]
	if l == nil || l.wire != w || c.machine == nil {
		return nil
	}
	c.machine.Heard(n.now(), l.addr)
	return n.takeInOrder(l, frame)
}

// takeInOrder is takeIn, but for grants that this node cannot take up now: they wait,
// and so does the peer's wish for a copy, which has to have them.
func (n *Node) takeInOrder(l *link, frame []byte) error {
	kind := oplog.Kind(frame[0])
	if len(l.postponed) == 0 || kind != oplog.Grants && kind != oplog.Join {
		err := n.takeIn(l, kind, frame[1:])
		if !errors.Is(err, errNotNow) {
			return err
		}
	}
	l.postponed = append(l.postponed, slices.Clone(frame))
	return nil
}

// takePostponed takes in what had to wait, if this node decides now.
func (n *Node) takePostponed() {
	c := &n.control
	for _, addr := range slices.Sorted(maps.Keys(c.links)) { // Some are not in the list of peers any more.
		l := c.links[addr]
		if l == nil {
			continue
		}
		frames := l.postponed
		l.postponed = nil
		for _, frame := range frames {
			if err := n.takeInOrder(l, frame); err != nil {
				l.wire.Close(err)
				break
			}
		}
	}
}

// controlMessage is any control message.
type controlMessage struct {
	role.Message
	releasesMessage
	latecomerMessage
	memoryMessage
	settingsMessage
}

// takeIn deals with one frame of a peer.
func (n *Node) takeIn(l *link, kind oplog.Kind, body []byte) error {
	switch kind {
	case oplog.Control:
		var msg controlMessage
		if err := oplog.ReadControl(body, &msg); err != nil {
			return err
		}
		if msg.Memory != nil {
			n.hearsMemory(l, *msg.Memory)
			return nil
		}
		if len(msg.Released)+len(msg.Claimed) > 0 {
			return n.mergeReleases(l, &msg.releasesMessage)
		}
		switch {
		case msg.Stored != 0:
			l.stored, l.stoppedFor = msg.Stored, msg.Stopped
			return nil
		case msg.Decisions != nil:
			l.isOffered(msg.Decisions)
			return nil
		}
		if msg.Heartbeat != nil {
			n.hearsOfStart(l, msg.latecomerMessage)
		}
		if msg.Offer != nil {
			n.control.moves.offered = n.now()
			n.latecomers.inherited, l.offered = l.offered, nil
		}
		if msg.Heartbeat != nil {
			n.compareSecrets(l, msg.Heartbeat.SecretMark)
			n.compareSettings(l, msg.settingsMessage)
		}
		n.step(role.Received{Peer: l.addr, Message: msg.Message})
		n.joinAtLast(l)
		return nil
	case oplog.Join:
		f, err := oplog.ReadJoin(body)
		if err == nil {
			n.admit(l, f)
		}
		return err
	case oplog.Ack:
		f, err := oplog.ReadAck(body)
		if err == nil {
			n.acknowledged(l, f)
		}
		return err
	case oplog.Grants:
		return n.merge(l, body)
	case oplog.Begin, oplog.Entries, oplog.Snapshot, oplog.End:
		return n.receiveCopy(l, kind, body)
	default:
		return fmt.Errorf("%w: kind %q", oplog.ErrMalformed, byte(kind))
	}
}

// Pull implements [LinkEvents]. It does without control.mu, which would have every
// link wait for every other.
func (e events) Pull(w Link, buf []byte, most int) []byte {
	n := e.node
	pulling, ok := n.pulling.Load(w)
	if !ok {
		return buf
	}
	l := pulling.(*link)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queued) > 0 {
		buf = append(buf, l.queued...)
		l.queued = l.queued[:0]
		if cap(l.queued) > maxKeptBuffer {
			l.queued = nil
		}
	}
	if l.ackDue {
		l.ackDue = false
		start := len(buf)
		buf = peer.EndFrame(oplog.AppendAck(peer.BeginFrame(buf), l.ack), start)
	}
	if l.standby != nil {
		buf = n.feed(l, buf, most)
	}
	return buf
}
