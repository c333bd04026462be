package lockcore

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// chooser supplies the choices of a history, from a seed or from the fuzzer.
type chooser interface{ IntN(n int) int }

// history makes the same random calls to a table and to the model, and compares the results. It
// uses few keys, clients and instants, so that calls interact.
type history struct {
	choose chooser
	// log prints steps if it is set.
	log func(format string, args ...any)

	now    Instant
	tokens *counter
	*nodeCounters
	table *Table
	model *model
	trace *trace
	// keys are the keys to choose from, and scale multiplies the limits of identities.
	keys  []string
	scale int
	// mix has the limits to choose from.
	mix []Limit
	// standby reports whether the table is a standby's.
	standby bool
	conns   [6]*testConn
	// key is reused for every call, to catch a table that keeps it.
	key     []byte
	owners  int
	dialled int
}

var (
	someKeys   = []string{"a", "a", "b", "b/too long to be stored as inline"}
	someLeases = []time.Duration{1, 2, 3, 5, 8, 12, 20, Forever - 2, Forever}
	someWaits  = []time.Duration{0, 0, 1, 2, 3, 5, 8, 12, 20, 30, Forever - 2, Forever, Forever}
	someGraces = []time.Duration{0, 2, 4, 6, Forever}
	someCounts = []int{0, 1, 3, 8, 8, 8, 8, 8, 8}
	someSteps  = []Instant{0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 2}
)

func newHistory(choose chooser) *history {
	h := &history{choose: choose, tokens: &counter{}, trace: newTrace(), nodeCounters: newNodeCounters(), keys: someKeys, scale: 1}
	h.mix = pick(choose, someMixes)
	h.quota.max = pick(choose, []int{1, 2, 3, 5, 20, 20})
	h.waiters.max = pick(choose, []int{2, 4, 100, 100})
	limits := h.someLimits()
	h.table = NewTable(h.tokens, &h.quota, limits)
	h.accounts = map[string]*fakeAccount{"blue": {}, "red": {}, "": {}}
	h.model = &model{limits: limits, maxKeys: h.quota.max, accounts: h.accounts}
	h.model.clear()
	h.limitAccounts()
	for i := range h.conns {
		h.redial(i)
	}
	return h
}

// redial replaces connection i. The connections belong to three named clients, two of them with an
// identity, and one unnamed client.
func (h *history) redial(i int) {
	h.dialled++
	client := []string{"ann", "ann", "bob", "bob", "cat", ""}[i]
	h.conns[i] = dialAs([]string{"blue", "blue", "red", "red", "", ""}[i], client, fmt.Sprintf("conn%d.%d", i, h.dialled))
	h.conns[i].moving = h.dialled%3 == 0
}

// someRights returns nil, as on a node without access rules, or rights over one identity.
func (h *history) someRights() Rights {
	return pick(h.choose, []Rights{nil, nil, rightsOver(""), rightsOver("blue"), rightsOver("red")})
}

// rightsOver allows ending the locks of one identity.
type rightsOver string

func (o rightsOver) MayEnd(holder *Owner, _ []byte) bool { return holder.Identity == string(o) }

// limitAccounts chooses new limits for each identity.
func (h *history) limitAccounts() {
	for _, identity := range []string{"blue", "red", ""} {
		h.accounts[identity].maxKeys = h.scale * pick(h.choose, []int{0, 1, 2, 8, 8, 8})
		h.accounts[identity].maxWaiters = h.scale * pick(h.choose, []int{0, 1, 2, 8, 8, 8})
	}
}

func (h *history) run(steps int) error {
	for range steps {
		if err := h.step(); err != nil {
			return err
		}
	}
	return h.drain()
}

func (h *history) step() error {
	h.advance()
	switch p := h.choose.IntN(100); {
	case p < 52:
		return h.acquire()
	case p < 64:
		return h.release()
	case p < 68:
		return h.keep()
	case p < 75:
		return h.cancel()
	case p < 79:
		return h.query()
	case p < 91:
		return h.disconnect(h.choose.IntN(len(h.conns)))
	case p < 96:
		h.logf("tick")
		return h.compare(h.table.Tick(h.now), h.model.tick(h.now))
	case p < 98:
		return h.changeLimits()
	default:
		return h.restart()
	}
}

// advance moves the clock, often exactly to the next deadline.
func (h *history) advance() {
	if due := h.table.Due(); h.choose.IntN(8) == 0 && due < h.now+10 {
		h.now = max(h.now, due)
		return
	}
	h.now += pick(h.choose, someSteps)
}

func pick[T any](choose chooser, from []T) T { return from[choose.IntN(len(from))] }

func (h *history) someConn() *testConn { return pick(h.choose, h.conns[:]) }
func (h *history) someTag() uint64     { return pick(h.choose, []uint64{0, 1, 1, 2, 3}) }

func (h *history) someKey() []byte {
	h.key = append(h.key[:0], pick(h.choose, h.keys)...)
	return h.key
}

// someAcquire chooses a connection, tag and key. Sometimes they match an existing waiter or holder,
// on any connection of its client.
func (h *history) someAcquire() (*testConn, uint64, []byte) {
	known := h.someKnown()
	if known == nil || h.choose.IntN(3) > 0 {
		return h.someConn(), h.someTag(), h.someKey()
	}
	h.key = append(h.key[:0], known.key...)
	of := slices.IndexFunc(h.conns[:], func(l *testConn) bool { return l.owner.Client == known.owner.Client })
	return h.conns[min(of+h.choose.IntN(2), 4)], known.tag, h.key
}

func (h *history) someKnown() *modelAcquire {
	named := slices.DeleteFunc(slices.Clone(h.model.all), func(a *modelAcquire) bool {
		return !resendable(a.owner, a.tag)
	})
	if len(named) == 0 {
		return nil
	}
	return pick(h.choose, named)
}

func (h *history) someLimits() Limits {
	return Limits{
		MaxWaiters: pick(h.choose, someCounts), Grace: pick(h.choose, someGraces),
		Waiters: &h.waiters, Accounts: accountsFunc(h.account), Memory: &h.memory,
		Counted: h.choose.IntN(4) > 0,
	}
}

// someToken usually returns a holder's token.
func (h *history) someToken(key []byte) uint64 {
	if holders := h.model.holders(string(key)); holders != nil && h.choose.IntN(4) > 0 {
		return pick(h.choose, holders).token
	}
	return uint64(h.choose.IntN(int(min(h.tokens.last, 200)) + 2))
}

// newOwner returns an owner for one acquire of a connection. It has no account yet.
func (h *history) newOwner(l *testConn) *Owner {
	h.owners++
	return &Owner{Client: l.owner.Client, Identity: l.owner.Identity, Addr: l.name + "." + strconv.Itoa(h.owners)}
}

func (h *history) acquire() error {
	l, tag, key := h.someAcquire()
	owner := h.newOwner(l)
	owner.Account = h.accounts[owner.Identity]
	a := &Acquire{
		Conn: l, Owner: owner, Tag: tag, Lease: pick(h.choose, someLeases), Wait: pick(h.choose, someWaits), Key: key,
		Limit: h.someLimit(key, owner, tag),
	}
	h.logf("%s acquires %s tag %d lease %d wait %d limit %d", l.name, a.Key, a.Tag, a.Lease, a.Wait, a.Limit)
	h.trace.acquire(a)
	return h.compare(h.table.Acquire(h.now, a), h.model.acquire(h.now, a))
}

func (h *history) release() error {
	l, key := h.someConn(), h.someKey()
	r := &Release{
		Conn: l, Tag: h.someTag(), Token: h.someToken(key), Identity: l.owner.Identity, Rights: h.someRights(), Key: key,
	}
	h.logf("%s releases %s token %d with the rights %v", l.name, r.Key, r.Token, r.Rights)
	return h.compare(h.table.Release(h.now, r), h.model.release(h.now, r))
}

func (h *history) keep() error {
	l, key := h.someConn(), h.someKey()
	k := &Keep{
		Conn: l, Tag: h.someTag(), Token: h.someToken(key), Lease: pick(h.choose, someLeases),
		Identity: l.owner.Identity, Rights: h.someRights(), Key: key,
	}
	h.logf("%s keeps %s token %d lease %d with the rights %v", l.name, k.Key, k.Token, k.Lease, k.Rights)
	return h.compare(h.table.Keep(h.now, k), h.model.keep(h.now, k))
}

func (h *history) cancel() error {
	l, target, key := h.someAcquire()
	c := &Cancel{Conn: l, Owner: l.owner, Tag: h.someTag(), Target: target, Key: key}
	h.logf("%s cancels %s acquire %d", l.name, c.Key, c.Target)
	return h.compare(h.table.Cancel(h.now, c), h.model.cancel(h.now, c))
}

func (h *history) query() error {
	q := &Query{Conn: h.someConn(), Tag: h.someTag(), Key: h.someKey(), Who: h.choose.IntN(3) == 0}
	h.logf("query of %s", q.Key)
	return cmp.Or(h.compare(h.table.Query(h.now, q), h.model.query(h.now, q)), h.compareHolders(q.Key))
}

func (h *history) disconnect(i int) error {
	l := h.conns[i]
	h.logf("%s disconnects, moving: %t", l.name, l.moving)
	h.trace.disconnect(l)
	h.redial(i)
	return h.compare(h.table.Disconnect(h.now, l), h.model.disconnect(h.now, l))
}

func (h *history) changeLimits() error {
	limits := h.someLimits()
	h.logf("limits %+v", limits)
	h.table.SetLimits(limits)
	h.model.limits = limits
	h.limitAccounts()
	return h.compare(nil, nil)
}

// compare checks the invariants after a step, and compares the table with the model.
func (h *history) compare(got, want []Effect) error {
	h.logEffects(got)
	if err := h.trace.done(got, h.table.Due() < 0, h.model.awaits); err != nil {
		return fmt.Errorf("%w\n after %s", err, formatEffects(got))
	}
	return h.compareWithModel(got, want)
}

func (h *history) compareWithModel(got, want []Effect) error {
	if err := h.table.Check(); err != nil {
		return fmt.Errorf("%w\n after %s", err, formatEffects(got))
	}
	if !slices.EqualFunc(got, want, sameEffect) {
		return fmt.Errorf("model: at %d\n got %s\nwant %s", h.now, formatEffects(got), formatEffects(want))
	}
	if h.quota.used != h.model.keys() {
		return fmt.Errorf("no-leak: %d keys counted, %d in use", h.quota.used, h.model.keys())
	}
	for identity, a := range h.accounts {
		if got, want := *a, h.model.account(identity); got != want {
			return fmt.Errorf("no-leak: the account of %q is %+v, want %+v", identity, got, want)
		}
	}
	if h.waiters.used != h.table.waiters {
		return fmt.Errorf("no-leak: %d waiters are counted, and %d wait", h.waiters.used, h.table.waiters)
	}
	for _, l := range h.conns {
		if last, _ := h.model.lastTarget(l); h.table.Waits(l) != (last != nil) {
			return fmt.Errorf("model: Waits(%s) differs", l.name)
		}
	}
	if h.table.Due() != h.model.due() {
		return fmt.Errorf("model: due at %d, want %d", h.table.Due(), h.model.due())
	}
	return nil
}

func sameEffect(a, b Effect) bool {
	return bytes.Equal(a.Key, b.Key) &&
		a.Kind == b.Kind && a.Refusal == b.Refusal && a.Op == b.Op && a.Echo == b.Echo && a.Conn == b.Conn &&
		a.Owner == b.Owner && a.Tag == b.Tag && a.Acquire == b.Acquire && a.Token == b.Token &&
		a.Lease == b.Lease && a.Wait == b.Wait && a.Waiters == b.Waiters && a.Age == b.Age &&
		a.Term == b.Term && a.Waited == b.Waited && a.Limit == b.Limit && a.Holders == b.Holders &&
		(a.Lost == b.Lost || a.Lost != nil && b.Lost != nil && sameHeld(*a.Lost, *b.Lost))
}

func (h *history) compareSnapshots() error {
	held, waiting := sortedSnapshot(h.table, h.now)
	wantHeld, wantWaiting := h.model.snapshot(h.now)
	if !slices.EqualFunc(held, wantHeld, sameHeld) || !slices.EqualFunc(waiting, wantWaiting, sameWaiting) {
		return fmt.Errorf("model: at %d a snapshot of\n     %+v %+v\nwant %+v %+v", h.now, held, waiting, wantHeld, wantWaiting)
	}
	return nil
}

// restart restores a snapshot into a new table with a different clock.
func (h *history) restart() error {
	h.logf("restored into a new table")
	held, waiting := sortedSnapshot(h.table, h.now)
	if err := cmp.Or(h.compareSnapshots(), h.clearAndCheck(h.table)); err != nil {
		return err
	}
	for _, a := range h.model.all {
		a.owner.Account = nil // Snapshots do not include it.
	}
	then := Instant(h.choose.IntN(20))
	h.table = NewTable(h.tokens, &h.quota, h.model.limits)
	h.model.moveTo(h.now, then)
	h.trace.restored()
	h.now = then
	if err := restore(h.table, then, held, waiting); err != nil {
		return err
	}
	return h.compare(nil, nil)
}

// sortedSnapshot returns a snapshot sorted by key.
func sortedSnapshot(t *Table, now Instant) (held []Held, waiting []Waiting) {
	t.Snapshot(now,
		func(h *Held) { held = append(held, *h) },
		func(w *Waiting) { waiting = append(waiting, *w) })
	slices.SortStableFunc(held, func(a, b Held) int { return bytes.Compare(a.Key, b.Key) })
	slices.SortStableFunc(waiting, func(a, b Waiting) int { return bytes.Compare(a.Key, b.Key) })
	return held, waiting
}

func restore(t *Table, now Instant, held []Held, waiting []Waiting) error {
	var errs []error
	for i := range held {
		errs = append(errs, t.RestoreHeld(now, &held[i]))
	}
	for i := range waiting {
		if waiting[i].Survives() {
			errs = append(errs, t.RestoreWaiting(now, &waiting[i]))
		}
	}
	return cmp.Or(errs...)
}

func sameHeld(a, b Held) bool {
	return bytes.Equal(a.Key, b.Key) && a.Token == b.Token && a.Owner == b.Owner && a.Tag == b.Tag &&
		a.Lease == b.Lease && a.Left == b.Left && a.Age == b.Age && a.Limit == b.Limit
}

func sameWaiting(a, b Waiting) bool {
	return bytes.Equal(a.Key, b.Key) && a.Owner == b.Owner && a.Tag == b.Tag &&
		a.Lease == b.Lease && a.Left == b.Left && a.Age == b.Age && a.Away == b.Away && a.Awaited == b.Awaited && a.Limit == b.Limit
}

// drain closes all connections, releases all locks and ends every grace period. It then checks that
// nothing is left.
func (h *history) drain() error {
	h.model.limits.MaxWaiters, h.model.limits.Grace = 1, 1
	h.table.SetLimits(h.model.limits)
	for i := range h.conns {
		if err := h.disconnect(i); err != nil {
			return err
		}
	}
	for _, key := range h.keys {
		for _, holder := range h.model.holders(key) {
			r := h.conns[0].release(key, holder.token)
			if err := h.compare(h.table.Release(h.now, r), h.model.release(h.now, r)); err != nil {
				return err
			}
		}
	}
	h.now = Never - 1
	h.logf("the end")
	if err := h.compare(h.table.Tick(h.now), h.model.tick(h.now)); err != nil {
		return err
	}
	if h.table.locks.count > len(slices.Compact(slices.Clone(h.keys))) {
		return fmt.Errorf("no-leak: the table is not empty: %+v", h.table)
	}
	return cmp.Or(h.trace.drained(), h.checkEmpty(h.table), h.clearAndCheck(h.table))
}

type accountsFunc func(identity string) Account

func (f accountsFunc) Of(identity string) Account { return f(identity) }
