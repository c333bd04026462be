package lockcore

// Account counts and limits the keys and waiters of one identity across a node's tables. The Take
// methods add one if the limit allows it, and report whether they did. The Force methods add one
// regardless. The table undoes each addition with one call of a Return method.
//
// A key is charged while it is held. extra is its [ExtraBytes]. inUse is true if the node's
// [Quota] already includes the key, because it was held or had waiters until now.
type Account interface {
	TakeKey(extra int, inUse bool) bool
	ForceKey(extra int)
	ReturnKey(extra int)
	TakeWaiter() bool
	ForceWaiter()
	ReturnWaiter()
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
	if len(key) <= maxInlineKey {
		return 0
	}
	return LockBytes(len(key)) - LockBytes(0)
}

// takeKey charges an unused key to the owner's account and the node's quota. It returns 0 on
// success, or the limit that was reached.
func (t *Table) takeKey(owner *Owner, key []byte) Refusal {
	if t.limits.Counted && !owner.account().TakeKey(ExtraBytes(key), false) {
		return OwnKeys
	}
	if t.quota.Take() {
		return 0
	}
	if t.limits.Counted {
		owner.account().ReturnKey(ExtraBytes(key))
	}
	return TooManyKeys
}

// takeKeyInUse is like takeKey for a key that the node's quota already includes.
func (t *Table) takeKeyInUse(owner *Owner, l *lock) Refusal {
	if t.limits.Counted && !owner.account().TakeKey(ExtraBytes(t.key(l)), true) {
		return OwnKeys
	}
	return 0
}

// forceKey charges a replicated or restored key to its owner, regardless of limits.
func (t *Table) forceKey(owner *Owner, key []byte) {
	t.attachAccount(owner)
	if t.limits.Counted {
		owner.account().ForceKey(ExtraBytes(key))
	}
}

// returnKey credits the holder's account. It must run before the lock's owner is cleared.
func (t *Table) returnKey(l *lock) {
	if t.limits.Counted {
		t.locks.owner(l).account().ReturnKey(ExtraBytes(t.key(l)))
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
	for l := range t.locks.all {
		if l.held() || l.hasWaiters() {
			t.quota.Return()
		}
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
	for l := range t.locks.all {
		if l.held() {
			key(t.locks.owner(l).account(), ExtraBytes(t.key(l)))
		}
	}
	for _, q := range t.queues {
		for _, w := range q.inOrder() {
			waiter(w.owner.account())
		}
	}
}
