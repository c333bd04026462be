package replication

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/oplog"
)

// releases are those that another node may know nothing of, which holds on to the lock:
//
//   - A holder may hear sooner than this node that another one, which granted the lock, is
//     not active any more, and release it here before that one has told of it.
//   - A node that was cut off has the locks of before, whoever has released them since.
//
// Nobody would release them again.
type releases struct {
	// shared is the greatest token of which a node that is cut off may have a copy.
	shared atomic.Uint64
	// known is the greatest token that this node had heard of when it began its generation,
	// or has heard of since from others.
	known atomic.Uint64

	mu sync.Mutex
	// recent are the last ones, at most maxReleases, and older those before them.
	recent, older map[release]struct{}
	// forgotten is the greatest token of a release that is not remembered any more.
	forgotten uint64
}

// release has the key, too: a client may know tokens of keys that it must not release.
type release struct {
	Token uint64
	Key   string
	by    claimant
}

// maxReleases bounds half of what is remembered.
const maxReleases = 1 << 14

// share notes that other nodes may have copies of all locks up to token, and will not hear
// what becomes of them.
func (r *releases) share(token uint64) { r.shared.Store(token) }

// concerns reports whether an effect is a release that others may not hear of.
func (r *releases) concerns(e *lockcore.Effect) bool {
	return e.Kind == lockcore.Released && e.Token <= r.shared.Load()
}

// know notes that this node has heard of a token.
func (r *releases) know(token uint64) {
	if token > r.known.Load() {
		r.known.Store(token)
	}
}

// disorder is more than how many grants can be under way at once: a greater token may be
// heard of first.
const disorder = 1 << 10

// refused remembers a client's release of a lock that is not held here, if the lock may be
// another node's. Of the others there are many: clients repeat their last releases at a node that
// has become active.
func (c *Conn) refused(token uint64, key []byte) {
	n := c.node
	// The place counts too: both sides of a partition can have the same generation.
	own := token>>lockcore.CounterBits == n.tokens.last()>>lockcore.CounterBits
	if n.records.Load() && !own && token+disorder > n.releases.known.Load() {
		n.releases.claim(token, key, c.claimant(key))
	}
}

// add remembers a lock that was released.
func (r *releases) add(token uint64, key []byte) { r.claim(token, key, entitled) }

// claim remembers a release that ends the lock if it turns out to be the claimant's.
func (r *releases) claim(token uint64, key []byte, by claimant) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, by := range by.all() {
		r.put(release{token, string(key), by})
	}
}

func (r *releases) put(past release) {
	if len(r.recent) >= maxReleases {
		for past := range r.older {
			r.forgotten = max(r.forgotten, past.Token)
		}
		r.recent, r.older = nil, r.recent
	}
	if r.recent == nil {
		r.recent = make(map[release]struct{})
	}
	r.recent[past] = struct{}{}
}

// has reports whether the lock was released by one of these.
func (r *releases) has(token uint64, key []byte, by ...claimant) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(by, func(by claimant) bool {
		past := release{token, string(key), by}
		_, recent := r.recent[past]
		_, older := r.older[past]
		return recent || older
	})
}

// wasReleased reports whether a lock that another node knows was given back at this one.
func (n *Node) wasReleased(token uint64, key []byte, holder *lockcore.Owner) bool {
	return n.releases.has(token, key, claimantsOf(n.options.Load().Access, holder)...)
}

// remembers reports whether a release of the token would still be known.
func (r *releases) remembers(token uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return token > r.forgotten
}

func (r *releases) list() []release {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := make([]release, 0, len(r.recent)+len(r.older))
	for _, some := range []map[release]struct{}{r.older, r.recent} {
		for past := range some {
			list = append(list, past)
		}
	}
	return list
}

// releasesMessage is a control message. A node of a release before this one reads nothing in it.
// The JSON names are part of the peer protocol, as in [role.Message].
type releasesMessage struct {
	Released []releasedLock `json:"Released,omitempty"`
	// Claimed are apart from them for the sake of nodes that would end these locks whoever
	// has them.
	Claimed []claimedLock `json:"Claimed,omitempty"`
}

// releasedLock has its key as bytes: it need not be valid UTF-8, which JSON wants.
type releasedLock struct {
	Token uint64 `json:"Token"`
	Key   []byte `json:"Key"`
}

// releasedBytes is about how long a message may become; one of stream's may be twice as long.
const releasedBytes = 32 << 10

// sendReleases tells the active node what this one released beside it.
func (n *Node) sendReleases(l *link) {
	var msg releasesMessage
	size := 0
	for _, past := range n.releases.list() {
		lock := releasedLock{past.Token, []byte(past.Key)}
		switch past.by {
		case anyone:
			continue // It goes with another claimant.
		case entitled:
			msg.Released = append(msg.Released, lock)
		default:
			msg.Claimed = append(msg.Claimed, claimedLock{lock, past.by.identity()})
		}
		// Four letters of JSON stand for three bytes of a key, and 60 for the rest.
		if size += 60 + len(past.Key)*4/3 + len(past.by); size >= releasedBytes {
			l.queue(oplog.AppendControl(nil, msg))
			msg.Released, msg.Claimed, size = msg.Released[:0], msg.Claimed[:0], 0
		}
	}
	if size > 0 {
		l.queue(oplog.AppendControl(nil, msg))
	}
}

// mergeReleases releases what was released at another node while both were active. It has to
// come after that one's grants: else a key would be passed on that has got another holder.
// The error is errNotNow if this node cannot decide now.
func (n *Node) mergeReleases(l *link, msg *releasesMessage) error {
	if len(l.postponed) > 0 {
		return errNotNow
	}
	if merges, err := n.merges(); !merges {
		return err
	}
	for _, past := range msg.Released {
		if err := n.mergeRelease(&lockcore.Release{Token: past.Token, Key: past.Key}); err != nil {
			return err
		}
		n.releases.add(past.Token, past.Key) // A third node may still have it.
	}
	rules := n.options.Load().Access
	for _, past := range msg.Claimed {
		release := lockcore.Release{Token: past.Token, Identity: past.By, Key: past.Key}
		if rules != nil {
			release.Rights = claimRights{rules}
		}
		if err := n.mergeRelease(&release); err != nil {
			return err
		}
		n.releases.claim(past.Token, past.Key, claimantOf(past.By))
	}
	return nil
}

func (n *Node) mergeRelease(r *lockcore.Release) error {
	if len(r.Key) > wire.MaxKey {
		return fmt.Errorf("%w: a key of %d bytes was released", oplog.ErrMalformed, len(r.Key))
	}
	s := n.shardOf(r.Key)
	at, ok := s.lock(n.now())
	if !ok {
		s.mu.Unlock()
		return errNotNow
	}
	effects := s.table.Release(at, r)
	if last := len(effects) - 1; effects[last].Refuses(lockcore.OpRelease) {
		effects = effects[:last] // No client asked.
	}
	s.unlock(effects, nil)
	return nil
}
