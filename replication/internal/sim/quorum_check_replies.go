package sim

import (
	"bytes"
	"math"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// The history of a quorum run consists of the replies that nodes have written, because a decision
// that no client hears of may never be committed. An operation lasts from its decision to its reply.
// That is part of the time for which the client waits, so the check is stricter than a client's.

// Operation is one step in the history of a key.
type Operation struct {
	Kind  OperationKind
	Token uint64
	Limit lockcore.Limit
	// The operation took effect at some time from Call to Return.
	Call, Return time.Duration
}

// OperationKind says what an operation claims.
type OperationKind string

// The kinds of operation.
const (
	// Grant adds a holder with a token above all earlier ones.
	Grant OperationKind = "grant"
	// Release removes a holder.
	Release OperationKind = "release"
	// MayEnd removes a holder if it is still there. It begins when its client gives it up, or when
	// the last lease that the client was told of ends. It never returns.
	MayEnd OperationKind = "may end"
	// Holds and Lacks say whether the token holds the key, and Free that no token does.
	Holds OperationKind = "holds"
	Lacks OperationKind = "lacks"
	Free  OperationKind = "free"
)

const never = time.Duration(math.MaxInt64)

// replyHistory collects the operations.
type replyHistory struct {
	operations [][]Operation
	// leases lists all grants in the order of their decisions.
	leases  []*lease
	byToken map[uint64]*lease
	// cancelled holds when each acquire was first cancelled.
	cancelled map[acquire]time.Duration
	lastStamp time.Duration
}

// stamp returns a unique time for an event, and leaves a nanosecond free after it. The checker tries
// operations in the order of their calls, and needs exponential time to sort out many equal ones.
func (h *replyHistory) stamp(now time.Duration) time.Duration {
	h.lastStamp = max(h.lastStamp+2, now)
	return h.lastStamp
}

// lease is a grant and what its client was promised.
type lease struct {
	key int
	holder
	decidedAt time.Duration
	// told reports whether any reply has shown the token.
	told bool
	// until is the end of the promised leases, and givenUpAt when the client sent a release or cancel.
	until, givenUpAt time.Duration
}

func (l *lease) mayEndAt() time.Duration { return min(l.until, l.givenUpAt) }

func newReplyHistory() replyHistory {
	return replyHistory{operations: make([][]Operation, len(keyNames)), byToken: map[uint64]*lease{}, cancelled: map[acquire]time.Duration{}}
}

// forget starts a new history, because a recovery may lose or revive the locks so far.
func (h *replyHistory) forget() {
	h.operations, h.leases = make([][]Operation, len(keyNames)), nil
	clear(h.byToken)
}

func (h *replyHistory) decided(key int, by holder, now time.Duration) {
	l := &lease{key: key, holder: by, decidedAt: h.stamp(now), until: now, givenUpAt: never}
	if _, ok := h.cancelled[by.acquire]; ok {
		l.givenUpAt = now
	}
	h.leases, h.byToken[by.token] = append(h.leases, l), l
}

// requested notes the requests with which a client gives up a lock.
func (h *replyHistory) requested(k *call, now time.Duration) {
	switch k.op {
	case wire.OpRelease:
		if l := h.byToken[k.token]; l != nil {
			l.givenUpAt = min(l.givenUpAt, now)
		}
	case wire.OpCancel:
		h.cancelled[acquire{k.c.id, k.target}] = now
		for _, l := range h.leases {
			if l.acquire == (acquire{k.c.id, k.target}) {
				l.givenUpAt = min(l.givenUpAt, now)
			}
		}
	}
}

// unanswered is a decision whose reply the node has not written yet.
type unanswered struct {
	reply         wire.Kind
	key           int
	tag, token    uint64
	lease, at     time.Duration
	cluster, term uint64
}

var replyKinds = map[lockcore.Kind]wire.Kind{
	lockcore.Granted: wire.KindGranted, lockcore.Regranted: wire.KindGranted, lockcore.Kept: wire.KindKept,
	lockcore.Released: wire.KindReleased, lockcore.Queried: wire.KindQueried, lockcore.Refused: wire.KindError,
	lockcore.TimedOut: wire.KindTimeout, lockcore.Cancelled: wire.KindCancelled,
}

// expectReply notes a decision at the socket that will carry its reply.
func (w *world) expectReply(p *process, e *lockcore.Effect) {
	kind, key := replyKinds[e.Kind], slices.Index(keyNames, string(e.Key))
	if e.Conn == nil || kind == 0 || key < 0 {
		return
	}
	for _, s := range slices.Backward(p.sockets) {
		if e.Conn == lockcore.Conn(s.conn) {
			at := w.quorum.replies.stamp(w.now)
			s.unanswered = append(s.unanswered, unanswered{kind, key, e.Tag, e.Token, w.promised(e.Lease), at, p.position.Cluster, p.position.Term})
			return
		}
	}
}

// checkWritten checks and records the replies that a node writes.
func (w *world) checkWritten(s *socket, data []byte) {
	for line := range bytes.Lines(data) {
		var r wire.Reply
		if wire.ParseReply(bytes.TrimSuffix(line, []byte("\n")), &r) != nil {
			continue // The client reports it.
		}
		if isBulk(r.Key) {
			continue
		}
		i := slices.IndexFunc(s.unanswered, func(d unanswered) bool {
			return d.reply == r.Kind && d.tag == r.Tag && keyNames[d.key] == string(r.Key) && (r.Token == 0 || r.Token == d.token) &&
				r.Code != wire.CodeNotReady
		})
		if i >= 0 {
			w.checkNotDeposed(s.proc, &s.unanswered[i], line)
			w.quorum.replies.answered(&s.unanswered[i], &r, w.quorum.replies.stamp(w.now))
			s.unanswered = slices.Delete(s.unanswered, i, i+1)
		} else if r.Token != 0 {
			w.fail("protocol", "%s writes %q without a decision", s.host.name, line)
		} else if c, ok := s.client.(*client); ok && r.Kind == wire.KindTimeout {
			// A node without a leader cannot know that a resent acquire was granted. Its lease expires.
			c.unanswered = append(c.unanswered, r.Tag)
		}
	}
}

// checkNotDeposed checks that no successor was elected before the decision, or before the node's last pause ended.
// A reply must not outlive its term either.
func (w *world) checkNotDeposed(p *process, d *unanswered, line []byte) {
	if w.quorum.deposedBefore(d.cluster, d.term, max(d.at, p.resumedAt)) {
		w.fail("one-lease", "%s writes %q, although it was deposed before the request or during its pause", p.host.name, line)
	}
	if d.cluster == p.position.Cluster && d.term < p.position.Term && !p.wasFlushing {
		w.fail("one-lease", "%s writes %q in term %d, but decided it in term %d", p.host.name, line, p.position.Term, d.term)
	}
}

// answered adds the operations of a reply.
func (h *replyHistory) answered(d *unanswered, r *wire.Reply, now time.Duration) {
	add := func(kind OperationKind, token uint64) {
		h.operations[d.key] = append(h.operations[d.key], Operation{Kind: kind, Token: token, Call: d.at, Return: now})
	}
	switch l := h.byToken[r.Token]; {
	case r.Code == wire.CodeNotHeld, r.Kind == wire.KindQueried && r.Token == 0:
		add(Free, 0)
	case r.Code == wire.CodeTaken:
		add(Lacks, d.token)
	case l == nil:
	case r.Kind == wire.KindReleased:
		h.tell(l, now)
		add(Release, l.token)
	default:
		h.tell(l, now)
		add(Holds, l.token)
		if r.Kind != wire.KindQueried {
			l.until = max(l.until, d.at+d.lease)
		}
	}
}

func (h *replyHistory) tell(l *lease, now time.Duration) {
	if !l.told {
		l.told = true
		h.operations[l.key] = append(h.operations[l.key], Operation{Grant, l.token, l.limit, l.decidedAt, now})
	}
}

// of returns the history of a key so far.
func (h *replyHistory) of(key int) []Operation {
	operations := slices.Clone(h.operations[key])
	lastHeld, released := map[uint64]time.Duration{}, map[uint64]bool{}
	for _, o := range operations {
		if o.Kind == Holds {
			lastHeld[o.Token] = max(lastHeld[o.Token], o.Call)
		}
		released[o.Token] = released[o.Token] || o.Kind == Release
	}
	for _, l := range h.leases {
		if l.key == key && l.told && !released[l.token] {
			// An end before the last use cannot be linearized anyway, so spare the checker the attempt.
			operations = append(operations, Operation{Kind: MayEnd, Token: l.token, Call: max(l.mayEndAt(), lastHeld[l.token]+1), Return: never})
		}
	}
	return operations
}

// checkReplies passes the history of each key to [Options.CheckHistory].
func (w *world) checkReplies() {
	for key, name := range keyNames {
		if w.checkHistory == nil || w.failure != nil || w.quorum.unsafe {
			return
		}
		if err := w.checkHistory(w.quorum.replies.of(key)); err != nil {
			w.fail("one-lease", "%s: %v", name, err)
		}
	}
}

// promised returns how long a lease lasts at least, whichever node's clock counts it.
func (w *world) promised(lease time.Duration) time.Duration {
	fastest := 1.0
	for _, h := range w.hosts {
		fastest = max(fastest, h.rate)
	}
	return time.Duration(float64(lease)/fastest) - time.Millisecond
}

// maybeQuery sometimes asks for the holder of a key, which must not be stale either.
func (c *client) maybeQuery() {
	if c.w.quorum != nil && c.tagged && c.w.chance(0.4) {
		c.start(&call{op: wire.OpQuery, key: c.w.rand.IntN(c.w.plan.keys)})
	}
}
