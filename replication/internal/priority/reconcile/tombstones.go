package reconcile

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

const (
	// maxTombstones bounds each of the two sets of tombstones.
	maxTombstones = 1 << 14
	// tokenReordering exceeds the number of concurrent grants. Within it, a standby can receive a
	// greater token before a smaller one.
	tokenReordering = 1 << 10
	// tombstoneMessageSize is the target size of a message, half of the limit for control messages.
	tombstoneMessageSize = 32 << 10
)

// tombstones are releases that another node may have missed. Either that node was cut off with a
// copy of the lock, or it granted the lock and the holder came here first.
type tombstones struct {
	// mayBeMissed is the greatest token that a disconnected node may have a copy of. It is 0 for a
	// node that never had peers.
	mayBeMissed atomic.Uint64

	mu sync.Mutex
	// When recent is full, it replaces older.
	recent, older map[tombstone]bool
	// forgotten is the greatest token of a discarded tombstone.
	forgotten uint64
}

// tombstone includes the key, because a client may know tokens of keys that it must not release.
type tombstone struct {
	token uint64
	key   string
	by    claimant
}

func (t *tombstones) add(token uint64, key []byte, by claimant) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, by := range by.recordedAs(make([]claimant, 0, 2)) {
		if t.recent == nil || len(t.recent) >= maxTombstones {
			for old := range t.older {
				t.forgotten = max(t.forgotten, old.token)
			}
			t.recent, t.older = make(map[tombstone]bool), t.recent
		}
		t.recent[tombstone{token, string(key), by}] = true
	}
}

func (t *tombstones) has(token uint64, key []byte, by ...claimant) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(by, func(by claimant) bool {
		stone := tombstone{token, string(key), by}
		return t.recent[stone] || t.older[stone]
	})
}

// covers reports whether a tombstone for the token would still be there.
func (t *tombstones) covers(token uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return token > t.forgotten
}

func (t *tombstones) list() []tombstone {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.AppendSeq(slices.Collect(maps.Keys(t.older)), maps.Keys(t.recent))
}

// KeepTombstones makes every lock granted so far leave a tombstone. Call it whenever a peer may
// have a copy that is no longer updated.
func (r *Reconciler) KeepTombstones() { r.tombstones.mayBeMissed.Store(r.shards.Tokens.Last()) }

// noteUnknownRelease keeps a tombstone for a refused release, if a rival may have granted the lock.
// It skips known tokens, because clients resend many releases after a failover.
func (r *Reconciler) noteUnknownRelease(e *lockcore.Effect) {
	tokens := &r.shards.Tokens
	if r.tombstones.mayBeMissed.Load() != 0 && !tokens.IsOwn(e.Token) && e.Token+tokenReordering > tokens.GreatestSeen() {
		r.tombstones.add(e.Token, e.Key, claimantOf(r.env.Options().Access, e))
	}
}

func (r *Reconciler) wasReleased(token uint64, key []byte, holder *lockcore.Owner) bool {
	return r.tombstones.has(token, key, r.claimantsFor(holder)...)
}

// SendTombstones sends this node's tombstones to the active node.
func (r *Reconciler) SendTombstones(p *Peer) { r.sendTombstones(p, false) }

// PreviewTombstones sends the tombstones before the grants too, if any of those are shared. A holder
// that was released here would otherwise keep its place, and its successor would displace another.
func (r *Reconciler) PreviewTombstones(p *Peer) {
	if r.shards.HasShared() {
		r.sendTombstones(p, true)
	}
}

func (r *Reconciler) sendTombstones(p *Peer, preview bool) {
	msg := engine.MergeMessage{Preview: preview}
	size := 0
	for _, t := range r.tombstones.list() {
		switch t.by {
		case anyIdentity:
			continue // The receiver derives it from the identity.
		case privileged:
			msg.Released = append(msg.Released, engine.Tombstone{Token: t.token, Key: []byte(t.key)})
		default:
			msg.Claimed = append(msg.Claimed, engine.Tombstone{Token: t.token, Key: []byte(t.key), By: t.by.identity()})
		}
		// The key is base64, and the rest takes up to 60 bytes.
		if size += 60 + len(t.key)*4/3 + len(t.by); size >= tombstoneMessageSize {
			p.Link.QueueControl(msg)
			msg, size = engine.MergeMessage{Preview: preview}, 0
		}
	}
	if size > 0 {
		p.Link.QueueControl(msg)
	}
}

// MergeTombstones applies a rival's releases. They must follow its grants, or a key with a new
// holder would pass to a waiter. A preview is only noted. After [shards.ErrNotDeciding], pass the
// message again later.
func (r *Reconciler) MergeTombstones(p *Peer, msg *engine.MergeMessage) error {
	for _, t := range msg.Released {
		if err := r.mergeTombstone(p, msg.Preview, t, privileged); err != nil {
			return err
		}
	}
	for _, t := range msg.Claimed {
		if err := r.mergeTombstone(p, msg.Preview, t, limitedClaimant(r.env.Options().Access, t.By, t.Key)); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reconciler) mergeTombstone(p *Peer, preview bool, t engine.Tombstone, by claimant) error {
	if len(t.Key) > wire.MaxKey {
		return fmt.Errorf("%w: a released key has %d bytes", oplog.ErrMalformed, len(t.Key))
	}
	if preview {
		if p.previewed == nil {
			p.previewed = new(tombstones)
		}
		p.previewed.add(t.Token, t.Key, by)
		return nil
	}
	release := lockcore.Release{Token: t.Token, Identity: t.By, Key: t.Key}
	if rules := r.env.Options().Access; rules != nil && by != privileged {
		release.Rights = claimantRights{rules, by}
	}
	s := r.shards.Of(t.Key)
	at, ok := s.Lock(r.env.Now())
	if !ok && !r.InDoubt {
		s.Unlock()
		return shards.ErrNotDeciding
	}
	effects := s.Table.Release(at, &release)
	if last := len(effects) - 1; effects[last].Refuses(lockcore.OpRelease) {
		effects = effects[:last] // No client asked, so it is not a refused request.
	}
	s.Commit(effects, shards.Cause{})
	r.tombstones.add(t.Token, t.Key, by) // A third node may still have the lock.
	return nil
}
