package lockcore

// Account counts what the clients of one identity have in all tables of a node, and bounds it.
// Take… reports whether they may have one more, which counts from then on. Force… takes one more
// even past the bound. Each of both is given back by one Return….
//
// A key counts while it is held. Its extra bytes are those that it takes beside its lock, if it is
// long. passed says that the node counts the key already, because it was held or waited for until
// now.
type Account interface {
	TakeKey(extra int, passed bool) bool
	ForceKey(extra int)
	ReturnKey(extra int)
	TakeWaiter() bool
	ForceWaiter()
	ReturnWaiter()
}

// uncounted is the account of an owner that has none.
type uncounted struct{}

func (uncounted) TakeKey(int, bool) bool { return true }
func (uncounted) ForceKey(int)           {}
func (uncounted) ReturnKey(int)          {}
func (uncounted) TakeWaiter() bool       { return true }
func (uncounted) ForceWaiter()           {}
func (uncounted) ReturnWaiter()          {}

// Named returns who the owner is, without the account.
func (o *Owner) Named() Owner { return Owner{Client: o.Client, Identity: o.Identity, Addr: o.Addr} }

func (o *Owner) account() Account {
	if o.Account == nil {
		return uncounted{}
	}
	return o.Account
}

// adopt gives an owner that comes from a snapshot or another table its account. It is called
// before any table has the owner.
func (t *Table) adopt(owner *Owner) {
	if owner.Account == nil && t.limits.Accounts != nil {
		owner.Account = t.limits.Accounts.Of(owner.Identity)
	}
}

// ExtraBytes is about what a key takes beside its lock: nothing if it is short.
func ExtraBytes(key []byte) int {
	if len(key) <= shortKey {
		return 0
	}
	return LockBytes(len(key)) - LockBytes(0)
}

// takeKey says why the owner may not hold a key that is not in use yet. If it may, it is 0, and
// the key counts.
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

// takePassed is takeKey for a key that is in use already.
func (t *Table) takePassed(owner *Owner, l *lock) Refusal {
	if t.limits.Counted && !owner.account().TakeKey(ExtraBytes(t.key(l)), true) {
		return OwnKeys
	}
	return 0
}

// forceKey has a key count for an owner that comes from elsewhere.
func (t *Table) forceKey(owner *Owner, key []byte) {
	t.adopt(owner)
	if t.limits.Counted {
		owner.account().ForceKey(ExtraBytes(key))
	}
}

// returnKey is called when a hold ends, while its owner is known still.
func (t *Table) returnKey(l *lock) {
	if t.limits.Counted {
		t.locks.owner(l).account().ReturnKey(ExtraBytes(t.key(l)))
	}
}

// takeWaiter is takeKey for one more acquire that is to wait.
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

// forceWaiter is forceKey for an acquire that waits.
func (t *Table) forceWaiter(owner *Owner) {
	t.adopt(owner)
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

// returnAll is called before a table forgets everything.
func (t *Table) returnAll() {
	t.setCounted(false)
	for l := range t.locks.all {
		if l.held() || l.wanted() {
			t.quota.Return()
		}
	}
	if t.limits.Waiters != nil {
		for range t.waiters {
			t.limits.Waiters.Return()
		}
	}
}

// setCounted begins or ends to count for the owners' accounts what there is.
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

// Accounts finds the account of each identity.
type Accounts interface {
	// Of returns the identity's account.
	Of(identity string) Account
}
