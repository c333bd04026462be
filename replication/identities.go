package replication

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
)

// holdings are what the clients of one identity hold and wait for. They implement [lockcore.Account].
// Nothing is counted without access rules.
type holdings struct {
	node     *identities
	identity string
	// keys are those held, extra their bytes that are not in a lock, waiters the acquires that wait.
	keys, extra, waiters atomic.Int64
	// maxKeys and maxWaiters are quotas, maxLease is the longest lease in nanoseconds. All are
	// math.MaxInt64 without a bound.
	maxKeys, maxWaiters, maxLease atomic.Int64
	// These count what was refused for the sake of the quotas, and of others' shares.
	refusedKeys, refusedWaiters atomic.Uint64
}

// identities finds the holdings of each identity. They last for as long as an owner refers to them:
// so what a table holds is never counted elsewhere, and identities that have nothing take no memory.
type identities struct {
	// keys and waiters are those of all identities together.
	keys, waiters *nodeQuota
	memory        *memory

	mu         sync.Mutex
	rules      *access.Rules
	byIdentity map[string]weak.Pointer[holdings]
	// kept are those of identities that the rules know, for the sake of their counts.
	kept map[string]*holdings
}

func newIdentities(keys, waiters *nodeQuota, m *memory) *identities {
	return &identities{
		keys: keys, waiters: waiters, memory: m,
		byIdentity: make(map[string]weak.Pointer[holdings]), kept: make(map[string]*holdings),
	}
}

// of returns the holdings of an identity; "" is for all clients without one.
func (ids *identities) of(identity string) *holdings {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	if h := ids.byIdentity[identity].Value(); h != nil {
		return h
	}
	h := &holdings{node: ids, identity: identity}
	h.setQuota(ids.rules.QuotaOf(identity))
	ids.byIdentity[identity] = weak.Make(h)
	ids.keep(h)
	return h
}

// counted reports whether there are access rules, by which identities are told apart.
func (ids *identities) counted() bool {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	return ids.rules != nil
}

func (ids *identities) keep(h *holdings) {
	if h.identity == "" || ids.rules.Knows(h.identity) {
		ids.kept[h.identity] = h
	}
}

// configure has other limits count. What there is stays.
func (ids *identities) configure(o *Options) {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	ids.rules = o.Access
	all := ids.all() // First: what is not kept may be gone at once.
	clear(ids.kept)
	for _, h := range all {
		h.setQuota(ids.rules.QuotaOf(h.identity))
		ids.keep(h)
	}
}

// list returns all holdings that there are, in the order of the identities.
func (ids *identities) list() []*holdings {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	return ids.all()
}

// all is list with mu held.
func (ids *identities) all() (all []*holdings) {
	for _, known := range ids.byIdentity {
		if h := known.Value(); h != nil {
			all = append(all, h)
		}
	}
	slices.SortFunc(all, func(x, y *holdings) int { return cmp.Compare(x.identity, y.identity) })
	return all
}

// sweep forgets the identities whose holdings are gone.
func (ids *identities) sweep() {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	for identity, known := range ids.byIdentity {
		if known.Value() == nil {
			delete(ids.byIdentity, identity)
		}
	}
}

func (h *holdings) setQuota(q access.Quota) {
	h.maxKeys.Store(orUnbounded(int64(q.MaxKeys)))
	h.maxWaiters.Store(orUnbounded(int64(q.MaxWaiters)))
	h.maxLease.Store(orUnbounded(int64(q.MaxLease)))
}

func orUnbounded(limit int64) int64 { return cmp.Or(limit, math.MaxInt64) }

// TakeKey implements [lockcore.Account].
func (h *holdings) TakeKey(extra int, passed bool) bool {
	for {
		keys := h.keys.Load()
		if keys >= h.maxKeys.Load() || !h.leavesKeys(keys, passed) {
			h.refusedKeys.Add(1)
			return false
		}
		if h.keys.CompareAndSwap(keys, keys+1) {
			h.addExtra(extra)
			return true
		}
	}
}

// ForceKey implements [lockcore.Account].
func (h *holdings) ForceKey(extra int) {
	h.keys.Add(1)
	h.addExtra(extra)
}

// ReturnKey implements [lockcore.Account].
func (h *holdings) ReturnKey(extra int) {
	h.keys.Add(-1)
	h.addExtra(-extra)
}

func (h *holdings) addExtra(bytes int) {
	if bytes != 0 { // Most keys have none, and this costs as much as counting them.
		h.extra.Add(int64(bytes))
	}
}

// TakeWaiter implements [lockcore.Account].
func (h *holdings) TakeWaiter() bool {
	for {
		waiters := h.waiters.Load()
		if waiters >= h.maxWaiters.Load() || !h.leavesWaiters(waiters) {
			h.refusedWaiters.Add(1)
			return false
		}
		if h.waiters.CompareAndSwap(waiters, waiters+1) {
			return true
		}
	}
}

// ForceWaiter implements [lockcore.Account].
func (h *holdings) ForceWaiter() { h.waiters.Add(1) }

// ReturnWaiter implements [lockcore.Account].
func (h *holdings) ReturnWaiter() { h.waiters.Add(-1) }

// maxLease is the longest lease that the quota of the client's identity allows.
func (c *Conn) maxLease() time.Duration {
	if h, is := c.owner.Account.(*holdings); is {
		return time.Duration(h.maxLease.Load())
	}
	return math.MaxInt64
}

// check compares the holdings with what the tables have. Their mutexes are held.
func (ids *identities) check(shards []shard) error {
	actual := make(map[string]*holdings)
	find := func(identity string) *holdings {
		if actual[identity] == nil {
			actual[identity] = new(holdings)
		}
		return actual[identity]
	}
	waiting, counted := int64(0), ids.counted()
	for i := range shards {
		shards[i].table.Snapshot(shards[i].latest, func(h *lockcore.Held) {
			if counted {
				find(h.Owner.Identity).ForceKey(lockcore.ExtraBytes(h.Key))
			}
		}, func(w *lockcore.Waiting) {
			waiting++
			if counted {
				find(w.Owner.Identity).ForceWaiter()
			}
		})
	}
	if got := ids.waiters.used.Load(); got != waiting {
		return fmt.Errorf("no-leak: %d acquires that wait are counted, and %d do", got, waiting)
	}
	for _, h := range ids.list() {
		if why := h.differs(find(h.identity)); why != nil {
			return why
		}
		delete(actual, h.identity)
	}
	for identity := range actual {
		return fmt.Errorf("no-leak: %q has something that is not counted", identity)
	}
	return nil
}

func (h *holdings) differs(actual *holdings) error {
	if h.keys.Load() != actual.keys.Load() || h.extra.Load() != actual.extra.Load() || h.waiters.Load() != actual.waiters.Load() {
		return fmt.Errorf("no-leak: %q is counted %d keys with %d bytes and %d waiters, and there are %d with %d and %d",
			h.identity, h.keys.Load(), h.extra.Load(), h.waiters.Load(), actual.keys.Load(), actual.extra.Load(), actual.waiters.Load())
	}
	return nil
}

// Of implements [lockcore.Accounts].
func (ids *identities) Of(identity string) lockcore.Account { return ids.of(identity) }
