package lockcore

// Account counts and limits the keys and waiters of one identity across a node's tables. The Take
// methods add one if the limit allows it, and report whether they did. The Force methods add one
// regardless. The table undoes each addition with one call of a Return method.
//
// Each holder is charged as one key. extra is its [Held.ExtraBytes]. inUse is true if the node's
// [Quota] already includes the key, because it was held or had waiters until now.
type Account interface {
	TakeKey(extra int, inUse bool) bool
	ForceKey(extra int)
	ReturnKey(extra int)
	TakeWaiter() bool
	ForceWaiter()
	ReturnWaiter()
}

// KeyLimiter is an [Account] whose limit of keys also keeps acquires out of queues.
type KeyLimiter interface {
	// AtKeyLimit reports whether TakeKey would fail for a key that is in use.
	AtKeyLimit() bool
	// NoteRefusedKey counts an acquire that was refused for that reason.
	NoteRefusedKey()
}

// Accounts finds the account of each identity.
type Accounts interface {
	// Of returns the identity's account.
	Of(identity string) Account
}

// noAccount is the Account of an owner that has none.
type noAccount struct{}

func (noAccount) TakeKey(int, bool) bool { return true }
func (noAccount) ForceKey(int)           {}
func (noAccount) ReturnKey(int)          {}
func (noAccount) TakeWaiter() bool       { return true }
func (noAccount) ForceWaiter()           {}
func (noAccount) ReturnWaiter()          {}

func (o *Owner) account() Account {
	if o.Account == nil {
		return noAccount{}
	}
	return o.Account
}

// attachAccount sets the account of an owner from a snapshot or another node. It must run before
// any table stores the owner.
func (t *Table) attachAccount(owner *Owner) {
	if owner.Account == nil && t.limits.Accounts != nil {
		owner.Account = t.limits.Accounts.Of(owner.Identity)
	}
}

// ExtraBytes estimates the memory that a key needs outside its lock. It is 0 for a short key.
func ExtraBytes(key []byte) int {
	if len(key) <= maxShortKey {
		return 0
	}
	return LockBytes(len(key)) - LockBytes(0)
}

// ExtraBytes estimates the memory that the holder needs outside its lock, as charged to its account.
func (h *Held) ExtraBytes() int { return holderBytes(h.Owner, h.Key, h.Limit.Shared()) }

func holderBytes(owner *Owner, key []byte, shared bool) int {
	bytes := ExtraBytes(key) + owner.extraBytes()
	if shared {
		bytes += shareBytes
	}
	return bytes
}

// takeKey charges a new holder to the owner's account and the node's quota. It returns 0 on success,
// or the limit that was reached. inUse says that the key is free but still in the node's quota.
func (t *Table) takeKey(owner *Owner, key []byte, limit Limit, inUse bool) Refusal {
	if limit.Shared() && !t.lockFits(key, shareBytes+owner.extraBytes()) {
		t.shortages().NoMemory(true)
		return TooManyKeys
	}
	if fits := t.limits.HolderFits; fits != nil && !fits(len(key)+owner.textBytes()+owner.extraBytes()) {
		return TooManyKeys
	}
	if t.limits.Counted && !owner.account().TakeKey(holderBytes(owner, key, limit.Shared()), inUse) {
		return OwnKeys
	}
	if inUse || t.quota.Take() {
		return 0
	}
	if t.limits.Counted {
		owner.account().ReturnKey(holderBytes(owner, key, limit.Shared()))
	}
	return TooManyKeys
}

// forceKey charges a replicated or restored holder of a lock in use, regardless of limits.
func (t *Table) forceKey(l *lock, h *Held) {
	t.attachAccount(h.Owner)
	if l.held() {
		t.quota.Force()
	}
	if t.limits.Counted {
		h.Owner.account().ForceKey(h.ExtraBytes())
	}
}

// returnKey credits the holder's account. It must run before its owner is cleared.
func (t *Table) returnKey(holder *lock) {
	if t.limits.Counted {
		owner := t.locks.owner(holder)
		owner.account().ReturnKey(holderBytes(owner, t.key(holder), holder.isShare()))
	}
}

// takeWaiter is like takeKey for a new waiter.
func (t *Table) takeWaiter(owner *Owner) Refusal {
	if t.limits.Counted && !owner.account().TakeWaiter() {
		return OwnWaiters
	}
	if t.limits.Waiters == nil || t.limits.Waiters.Take() {
		return 0
	}
	if t.limits.Counted {
		owner.account().ReturnWaiter()
	}
	return TooManyWaiters
}

// forceWaiter is like forceKey for a waiter.
func (t *Table) forceWaiter(owner *Owner) {
	t.attachAccount(owner)
	if t.limits.Waiters != nil {
		t.limits.Waiters.Force()
	}
	if t.limits.Counted {
		owner.account().ForceWaiter()
	}
}

func (t *Table) returnWaiter(owner *Owner) {
	if t.limits.Waiters != nil {
		t.limits.Waiters.Return()
	}
	if t.limits.Counted {
		owner.account().ReturnWaiter()
	}
}

// returnAll returns every key and waiter to the quotas and accounts.
func (t *Table) returnAll() {
	t.setCounted(false)
	for range t.locks.count + t.shares - len(t.groups.m) {
		t.quota.Return()
	}
	if t.limits.Waiters != nil {
		for range t.waiters {
			t.limits.Waiters.Return()
		}
	}
}

// setCounted turns accounting on or off, and charges or credits all current keys and waiters.
func (t *Table) setCounted(counted bool) {
	if counted == t.limits.Counted {
		return
	}
	t.limits.Counted = counted
	key, waiter := Account.ReturnKey, Account.ReturnWaiter
	if counted {
		key, waiter = Account.ForceKey, Account.ForceWaiter
	}
	for holder := range t.allHolders {
		owner := t.locks.owner(holder)
		key(owner.account(), holderBytes(owner, t.key(holder), holder.isShare()))
	}
	for _, q := range t.queues {
		for _, w := range q.inOrder() {
			waiter(w.owner.account())
		}
	}
}
