package logship

import (
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// ReceiverListener learns about the progress of this node's copy. It may call the receiver.
type ReceiverListener interface {
	// LinkTo returns the current link to a peer, or nil.
	LinkTo(addr string) *Link
	// CopyAdvanced is called after each frame while the copy is complete. first is set if the copy
	// was not complete in this log before.
	CopyAdvanced(first bool)
	// CopyDiscarded is called when the copy was too large for this node.
	CopyDiscarded()
	// FetchEnded reports the result of a fetch.
	FetchEnded(addr string, complete bool)
}

// receiverState says how far this node's copy is.
type receiverState uint8

const (
	// idle ignores all frames.
	idle receiverState = iota
	// joining has sent its request and waits for the Begin frame.
	joining
	// loading lacks shards, or the entries that make them consistent. A fetch ends in this state.
	loading
	// following has a complete copy and applies new entries.
	following
)

const (
	// ackInterval is the pause between acknowledgements if no reply waits for them.
	ackInterval = 50 * time.Millisecond
	// tooLargeRetry is the pause after a copy that did not fit into memory.
	tooLargeRetry = 5 * time.Minute
)

// ErrNoMemory says that the copy did not fit.
var ErrNoMemory = errors.New("not enough memory for a copy of the locks")

// Receiver keeps the shards a copy of another node's, while this node is not active.
type Receiver struct {
	// Listener must be set before the first Join.
	Listener ReceiverListener
	// Overtaken has the grants of the followed log that are still on their way.
	Overtaken copies.Overtaken

	env    *env.Env
	log    *oplog.Log
	shards *shards.Set
	memory *quota.Memory

	position oplog.Position
	// replaced marks the shards overwritten since the last Reset.
	replaced [shards.Count]bool

	state receiverState
	// source, fetch and joinID describe the last request.
	source string
	fetch  bool
	joinID uint64
	transfer

	owners oplog.Owners
	// copyLimit is the memory limit that the source knows.
	copyLimit int64
	// retryAt is when to ask again after a copy that was too large, or 0.
	retryAt lockcore.Instant
}

// NewReceiver returns an idle receiver.
func NewReceiver(e *env.Env, log *oplog.Log, set *shards.Set, memory *quota.Memory) *Receiver {
	return &Receiver{env: e, log: log, shards: set, memory: memory}
}

// Reset declares that the shards hold this node's own state, at the given position.
func (r *Receiver) Reset(p oplog.Position) {
	r.Cancel()
	r.position, r.retryAt = p, 0
	clear(r.replaced[:])
}

// Cancel abandons the current request. The shards keep what has arrived.
func (r *Receiver) Cancel() { r.state, r.source = idle, "" }

// Follows reports whether the copy is complete, and receives the new entries of the node at addr.
func (r *Receiver) Follows(addr string) bool {
	return r.state == following && r.source == addr && r.Listener.LinkTo(addr) != nil
}

// FollowsAsync reports whether the source replies without waiting for this copy.
func (r *Receiver) FollowsAsync() bool {
	return r.state >= loading && !r.fetch && !r.begin.AckEachFrame
}

// Position returns how far the copy has got.
func (r *Receiver) Position() oplog.Position { return r.position }

// BeganAt returns the position from which the source has sent the entries of the current copy.
func (r *Receiver) BeganAt() oplog.Position {
	return oplog.Position{Generation: r.begin.Generation, Index: r.begin.Index}
}

// Replaced returns which shards hold another node's content.
func (r *Receiver) Replaced() [shards.Count]bool { return r.replaced }

// TooLarge reports whether the last copy did not fit into memory.
func (r *Receiver) TooLarge() bool { return r.retryAt != 0 }

// RetryDue reports whether it is time to join again after a copy that did not fit.
func (r *Receiver) RetryDue() bool { return r.TooLarge() && r.env.Now() >= r.retryAt }

// Join asks the active node for a copy and all later entries, unless a recent copy did not fit.
func (r *Receiver) Join(l *Link, generation uint64) {
	if !r.TooLarge() || r.RetryDue() {
		r.request(l, oplog.JoinFrame{Generation: generation})
	}
}

// Fetch asks a standby for its copy as it is now.
func (r *Receiver) Fetch(l *Link) { r.request(l, oplog.JoinFrame{Fetch: true}) }

func (r *Receiver) request(l *Link, join oplog.JoinFrame) {
	if r.copyLimit = r.memory.CopyLimit(); r.copyLimit > 0 {
		l.QueueControl(engine.MemoryMessage{Memory: &r.copyLimit})
	}
	r.joinID++
	r.state, r.source, r.fetch, r.retryAt = joining, l.Addr(), join.Fetch, 0
	join.ID, join.Position = r.joinID, r.position
	l.Queue(oplog.AppendJoin(nil, join))
}

// Configure announces a changed memory limit to the source.
func (r *Receiver) Configure() {
	limit := r.memory.CopyLimit()
	if limit == r.copyLimit {
		return
	}
	r.copyLimit, r.retryAt = limit, min(r.retryAt, r.env.Now())
	if l := r.Listener.LinkTo(r.source); l != nil {
		l.QueueControl(engine.MemoryMessage{Memory: &limit})
	}
}

// HandleFrame applies a Begin, Entries, Snapshot or End frame. It ignores frames that do not belong
// to the current request.
func (r *Receiver) HandleFrame(l *Link, kind oplog.Kind, body []byte) error {
	if r.state == idle || l.Addr() != r.source {
		return nil
	}
	if applied, err := r.apply(kind, body); err != nil || !applied {
		return err
	}
	if r.memory.CopyFits(r.memory.CopyLimit()) {
		r.advance()
	} else {
		r.giveUpCopy(l)
	}
	return nil
}

// advance updates the state and the position after a frame, and acknowledges it.
func (r *Receiver) advance() {
	if r.fetch || r.loadedShards < shards.Count || r.index < r.consistentAt {
		r.state = loading
		if r.begin.Resume {
			r.position = r.reached() // A fetch may break off anywhere.
		}
		r.acknowledge(false, peer.Conn.Answer)
		return
	}
	first := r.position.SyncingGeneration != 0 || r.position.LogID != r.begin.LogID
	r.state, r.position = following, r.reached()
	r.Listener.CopyAdvanced(first)
	r.acknowledge(first || r.lastAck == oplog.AckFrame{}, peer.Conn.Answer)
}

// Tick sends a pending acknowledgement and measures the lag. announced is the end of the active
// node's log according to its last heartbeat.
func (r *Receiver) Tick(announced oplog.Position) {
	if r.state == following {
		r.lag.update(r.env.Now(), r.index, announced.Index)
	}
	r.acknowledge(true, peer.Conn.Wake)
}

// Lag returns how many announced entries the copy lacks, and its age. It reports whether a copy is
// being received.
func (r *Receiver) Lag(announced oplog.Position) (missing uint64, age time.Duration, ok bool) {
	if r.state < loading {
		return 0, 0, false
	}
	return Missing(r.reached(), announced), r.env.Now().Since(r.lag.completeAt), true
}

func (r *Receiver) acknowledge(urgent bool, signal func(peer.Conn)) {
	l := r.Listener.LinkTo(r.source)
	if l == nil || r.state < loading || r.fetch {
		return
	}
	ack, now := oplog.AckFrame{Generation: r.begin.Generation, Index: r.index, Complete: r.state == following}, r.env.Now()
	// Asynchronous replies wait too, once they have used up their lead.
	awaited := r.begin.AckEachFrame || r.index-r.pace.index >= r.pace.lead()/4
	due := urgent || awaited || r.lastAckAt.Add(ackInterval) <= now
	if ack == r.lastAck || !due {
		return
	}
	r.lastAck, r.lastAckAt = ack, now
	r.pace.note(now, r.index)
	l.mu.Lock()
	l.ack, l.ackDue = ack, true
	l.mu.Unlock()
	signal(l.Conn)
}

func (r *Receiver) endFetch(complete bool) {
	source := r.source
	r.Cancel()
	r.Listener.FetchEnded(source, complete)
}

// giveUpCopy stops a copy that does not fit. A standby without locks can still take over, but one
// that ran out of memory cannot.
func (r *Receiver) giveUpCopy(l *Link) {
	r.env.Log().Warn("not enough memory for a copy of the locks: give all nodes the same amount",
		zap.String("event", "copy-too-large"), zap.String("peer", l.Addr()),
		zap.Int64("memory", r.memory.CopyLimit()), zap.Int64("taken", r.memory.CopySize()))
	if r.fetch {
		r.endFetch(false) // This node is about to be active, so it keeps the part that it has.
		return
	}
	r.state, r.retryAt = idle, r.env.Now().Add(tooLargeRetry)
	r.transfer, r.position = transfer{}, oplog.Position{}
	r.Listener.CopyDiscarded()
	l.Close(ErrNoMemory) // The active node must learn that this standby has no copy.
}
