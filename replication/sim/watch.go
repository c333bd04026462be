package sim

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/peer"
	"github.com/caddylock/caddylock/replication/role"
)

// ear is a zap core that listens to what a node logs.
type ear struct {
	zapcore.LevelEnabler
	p *process
}

func (w *world) logger(p *process) *zap.Logger {
	return zap.New(&ear{zapcore.InfoLevel, p}, zap.WithClock(stillClock{}))
}

// stillClock spares the log the look at the real clock.
type stillClock struct{}

func (stillClock) Now() time.Time                         { return epoch }
func (stillClock) NewTicker(d time.Duration) *time.Ticker { return time.NewTicker(d) }

// With implements zapcore.Core.
func (e *ear) With([]zapcore.Field) zapcore.Core { return e }

// Check implements zapcore.Core.
func (e *ear) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if e.Enabled(entry.Level) {
		return checked.AddCore(entry, e)
	}
	return checked
}

// Sync implements zapcore.Core.
func (e *ear) Sync() error { return nil }

// Write implements zapcore.Core.
func (e *ear) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	var event, addr string
	for i := range fields {
		switch fields[i].Key {
		case "event":
			event = fields[i].String
		case "peer":
			addr = fields[i].String
		}
	}
	w := e.p.host.w
	if w.tracing {
		w.tracef("%s logs: %s %s%s", e.p.host.name, entry.Message, addr, errorOf(fields))
	}
	w.heard(e.p, event, addr, fields)
	return nil
}

// counted are the events that are counted as they are.
var counted = map[string]sometimes{
	"stored-locks-merged":      sometimesStoredMerged,
	"stored-locks-lost":        sometimesStoredNotMerged,
	"still-active":             sometimesStillActive,
	"stepped-down-after-pause": sometimesSteppedDownAfterPause,
	"stepped-down":             sometimesSteppedDown,
	"fetching-copy":            sometimesFetched,
	"state-restored":           sometimesRestartedWithState,
	"fetching-copy-failed":     sometimesFetchFailed,
	"handoff-done":             sometimesHandedOff,
	"generation-raised":        sometimesRaised,
	"peers-lists-differ":       sometimesListsDiffer,
}

// heard is told every line that a node logs. Some say that its role has changed.
func (w *world) heard(p *process, event, addr string, fields []zapcore.Field) {
	p.changed = true
	if w.onLog != nil {
		w.onLog(p.host, event)
	}
	if s, ok := counted[event]; ok {
		w.count(s)
	}
	switch event {
	case "conflict":
		p.host.conflicts = append(p.host.conflicts, conflictOf(fields))
	case "stored-locks-lost":
		p.host.notTakenUp = keysOf(fields)
	case "paused":
		p.unaware = false
	case "handoff-started":
		p.handing = &handing{to: addr, generation: p.reigned()}
		w.beganHandoff(p, addr)
	case "handoff-failed":
		w.handoffFailed(p)
	case "state-stored":
		w.keeper = p.host
		w.returns.stored, w.returns.at = takeInventory(p), w.now
	case "lines-left-out":
		w.fail("calm", "%s has changed too often in a minute", p.host.name)
	case "active-lost":
		w.lost[addr]++
	}
}

func errorOf(fields []zapcore.Field) string {
	all := zapcore.NewMapObjectEncoder()
	for i := range fields {
		fields[i].AddTo(all)
	}
	if err, ok := all.Fields["error"]; ok {
		return fmt.Sprintf(" (%v)", err)
	}
	return ""
}

// conflict is a key that had two holders, as a node reports it.
type conflict struct{ key, token, lostToken string }

// keysOf returns the keys that a line names.
func keysOf(fields []zap.Field) (keys []string) {
	all := zapcore.NewMapObjectEncoder()
	for i := range fields {
		fields[i].AddTo(all)
	}
	list, _ := all.Fields["keys"].([]any)
	for _, key := range list {
		keys = append(keys, fmt.Sprint(key))
	}
	return keys
}

func conflictOf(fields []zap.Field) (c conflict) {
	for i := range fields {
		switch f := &fields[i]; f.Key {
		case "key":
			c.key = f.String
		case "token":
			c.token = f.String
		case "lost_token":
			c.lostToken = f.String
		}
	}
	return c
}

// handing is a handoff, as far as can be seen from outside.
type handing struct {
	to                                 string
	generation                         uint64
	ready, takeOver, arrived, answered bool
	before                             *inventory
	// receiver is the successor's process when it said that it was ready.
	receiver *process
}

// reigned is the generation of the node's reign; 0 for none.
func (p *process) reigned() uint64 {
	if p.reign == nil {
		return 0
	}
	return p.reign.generation
}

func (w *world) beganHandoff(p *process, to string) {
	if h := w.hostAt(to); h != nil && w.lost[to] > 0 {
		w.count(sometimesFailbackDelayed)
	}
	p.frozen = true
}

func (w *world) handoffFailed(p *process) {
	if h := p.handing; h != nil {
		if h.ready {
			w.count(sometimesHandoffBroken2)
		} else {
			w.count(sometimesHandoffBroken1)
		}
	}
	p.handing = nil
}

// copying is what has been seen of a copy on its way to a standby.
type copying struct{ snapshot, entries, complete bool }

// sending is told of every frame before it goes out.
func (w *world) sending(e *linkEnd, frame []byte) {
	switch oplog.Kind(frame[0]) {
	case oplog.Snapshot:
		e.copies.snapshot = true
		if key := [2]string{e.slot.t.p.host.name, e.slot.addr}; w.interrupted[key] {
			delete(w.interrupted, key)
			w.count(sometimesSnapshotRestarted)
		}
	case oplog.Entries:
		if !e.copies.snapshot && !e.copies.entries {
			w.count(sometimesResumed)
		}
		e.copies.entries = true
	case oplog.Join:
		if w.handed != nil && w.handed.receiver == e.slot.t.p {
			w.handed = nil // It has not heard that it is to take over, and follows another one.
		}
	case oplog.Control:
		w.handoffFrame(e, frame, false)
	}
	if w.onSend != nil {
		w.onSend(e, frame)
	}
	if len(w.snipes) > 0 {
		w.fire(e, frame)
	}
}

// arrived is told of every frame that a node takes in.
func (w *world) arrived(e *linkEnd, frame []byte) {
	switch oplog.Kind(frame[0]) {
	case oplog.Ack:
		if f, err := oplog.ReadAck(frame[1:]); err == nil && f.Complete {
			e.copies.complete = true
		}
	case oplog.Grants:
		w.grantsArrived(e.slot.t.p, frame[1:])
	case oplog.Control:
		w.handoffFrame(e, frame, true)
	}
}

// grantsArrived counts the grants of another node that have to give way to this
// one's.
func (w *world) grantsArrived(p *process, records []byte) {
	var owners oplog.Owners
	_ = oplog.ReadRecords(records, &owners, func(h *lockcore.Held) error {
		if p.reign != nil && !isBulk(h.Key) && p.reign.keys[w.keyIndex(h.Key)].held > h.Token {
			w.count(sometimesMergeRefused)
		}
		return nil
	}, func(*lockcore.Waiting) error { return nil })
}

// handoffFrame follows the steps of a handoff by the messages seen.
func (w *world) handoffFrame(e *linkEnd, frame []byte, arrived bool) {
	p := e.slot.t.p
	if arrived {
		from := e.other.slot.t.p
		if h := from.handing; h != nil && bytes.HasPrefix(frame, begins[targetTakeOver]) {
			h.arrived = true
		}
		if h := p.handing; h != nil && h.arrived && from.host.addr == h.to {
			h.answered = true
		}
		return
	}
	switch {
	case bytes.HasPrefix(frame, begins[targetReady]):
		if h := e.other.slot.t.p.handing; h != nil {
			h.ready = true
		}
	case bytes.HasPrefix(frame, begins[targetTakeOver]):
		if h := p.handing; h != nil {
			h.takeOver, h.receiver = true, e.other.slot.t.p
			w.handed = h
		}
	}
}

// linkEnded is told of the end of a link.
func (w *world) linkEnded(e *linkEnd, why error) {
	switch {
	case strings.Contains(why.Error(), "fallen too far behind"):
		w.count(sometimesCutForLag)
		if w.plan.logTail == 0 && e.slot.t.p.serving {
			w.fail("protocol", "%s cuts %s for its lag, and still has the whole log", e.slot.t.p.host.name, e.slot.addr)
		}
	case strings.Contains(why.Error(), "acknowledged nothing"):
		w.count(sometimesCutForStalling)
	}
	p := e.slot.t.p
	if e.copies.snapshot && !e.copies.complete {
		w.interrupted[[2]string{p.host.name, e.slot.addr}] = true
	}
	if h := p.handing; h != nil && h.to == e.slot.addr && h.takeOver && !h.answered {
		if h.arrived {
			w.count(sometimesHandoffBroken4)
		} else {
			w.count(sometimesHandoffBroken3)
		}
		h.answered = true
	}
}

// dialFailed is told how a dial failed.
func (w *world) dialFailed(_ *process, addr string, why peer.Failure) {
	switch why {
	case peer.Rejected, peer.Unlisted:
		w.count(sometimesRejectedPeer)
	case peer.Refused:
		if h := w.hostAt(addr); h != nil && h.crashes > 0 {
			w.count(sometimesRefusedDeath)
		}
	case peer.Silent:
		w.count(sometimesSilentDeath)
	}
}

// answeredParked counts what becomes of requests that came while nobody decided.
func (w *world) answeredParked(k *call, r *wire.Reply) {
	if k.parked == nil {
		return
	}
	k.parked = nil
	switch {
	case r.Kind == wire.KindTimeout:
		w.count(sometimesParkedTimedOut)
	case r.Kind == wire.KindMoved:
		w.count(sometimesParkedRedirected)
	case r.Kind == wire.KindError && r.Code == wire.CodeNotReady:
		w.count(sometimesParkedNotReady)
	default:
		w.count(sometimesParkedGranted)
	}
}

// afterStep looks at what a step of a node has changed.
func (w *world) afterStep(p *process) {
	if !p.changed || p.dead {
		return
	}
	p.changed = false
	st := p.node.Status()
	w.mix(uint64(len(st.Role)), st.Generation)
	before := p.generation
	p.generation = st.Generation
	serving := p.node.Serving()
	if w.tracing && (serving != p.serving || st.Role != p.role) {
		w.tracef("%s is %s, generation %d, following %q, serving %t", p.host.name, st.Role, st.Generation, st.Active, serving)
	}
	p.role = st.Role
	p.serving = serving
	p.aware = p.aware || st.Active != ""
	switch {
	case serving && (p.reign == nil || p.reign.generation != st.Generation):
		w.beginReign(p, before, st.Generation)
	case !serving && st.Role != role.Active && st.Role != role.HandingOff && st.Role != role.Verifying:
		w.endReign(p)
	}
	if p.frozen && st.Role == role.HandingOff && p.handing != nil {
		p.handing.before = takeInventory(p)
	}
	p.frozen = false
}

func (w *world) endReign(p *process) { p.reign = nil }

// beginReign is for a node that begins to decide. before is the generation that it
// followed.
func (w *world) beginReign(p *process, before, generation uint64) {
	raised := p.reign != nil
	p.reign = newReign(p, generation)
	w.tracef("%s reigns in generation %d", p.host.name, generation)
	// The generation is stored at once, and not when the second is over.
	p.host.newTimer(time.Millisecond, func() { p.call(p.node.Housekeep) })
	for _, h := range w.hosts {
		q := h.proc
		if q == nil || q == p || !q.serving {
			continue
		}
		w.count(sometimesTwoActives)
		if w.plan.single() {
			w.fail("one-active", "%s and %s are active at once", q.host.name, p.host.name)
		}
	}
	w.noReturns(p)
	if raised {
		return
	}
	if giver := w.giverTo(p, before); giver != nil {
		w.tookOver(giver, p)
		return
	}
	w.failedOver(p)
}

// failedOver counts what an unplanned failover comes upon.
func (w *world) failedOver(p *process) {
	ft := p.host.options.FailureTimeout
	waiters := false
	p.node.Walk(func(h *lockcore.Held) {
		if floor := min(h.Lease, 2*ft); h.Left <= floor && h.Left > floor-time.Millisecond {
			w.count(sometimesFloorApplied)
		}
		// What was decided last may be lost.
		w.history.lease(h.Token, min(w.history.issued[h.Token].ends, w.now+h.Left))
	}, func(*lockcore.Waiting) { waiters = true })
	if waiters {
		w.count(sometimesFailoverWithWaiters)
	}
	for _, c := range w.clients {
		for _, k := range c.calls {
			if k.op == wire.OpAcquire && k.began > 0 {
				w.count(sometimesFailoverMidAcquire)
				return
			}
		}
	}
}
