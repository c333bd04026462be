package history

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// maxBrief is the length from which no wait or hold is brief.
const maxBrief = 50 * time.Millisecond

// maxCircle is the most keys of a deadlock that a record keeps.
const maxCircle = 16

// History is the memory of one node. Its methods may be called concurrently.
type History struct {
	env    *env.Env
	shards *shards.Set
	ledger *quota.Ledger
	// brief is the length from which a wait or hold is not brief.
	brief atomic.Int64
	// activeSince is the instant since which this node has made every decision, or lockcore.Never.
	activeSince atomic.Int64
	_           env.CacheLine
	observers   [shards.Count]observer
	pools       poolWaits

	// taking is held while a page is added. It is taken before mu.
	taking sync.Mutex

	mu        sync.Mutex
	archive   archive
	crowd     crowd
	hour, day window
	series    series
	coverage  Coverage
	unsaved   unsaved
	// mode and auditFull decide whether the node is idle.
	mode      service.Mode
	auditFull bool
	// undone has the times whose decisions this node has taken back.
	undone []Period
	// address is the node's own. running is this process, which is also in processes.
	address   string
	running   *process
	processes processes

	// shrunk reports whether max_history was lowered since the saver last looked. erased reports whether it
	// was lowered so far that the file must go.
	shrunk, erased atomic.Bool
	// saver is nil if the history has no file.
	saver atomic.Pointer[saver]
}

// New returns an empty history of the shards' decisions.
func New(e *env.Env, set *shards.Set, ledger *quota.Ledger) *History {
	h := &History{
		env: e, shards: set, ledger: ledger,
		hour: hourWindow(), day: dayWindow(), unsaved: newUnsaved(),
		series: series{stepStart: e.Now()}, coverage: Coverage{Started: e.Wall()},
	}
	h.running = newOwnProcess(h.coverage.Started)
	h.processes = processes{h.running}
	h.activeSince.Store(int64(lockcore.Never))
	h.pools.lines = make(map[string]line)
	for i := range h.observers {
		h.observers[i].history, h.observers[i].shard = h, set.At(i)
	}
	h.Configure()
	return h
}

// Configure applies the current options. A lower max_history is how an operator erases the history, because a
// deleted file would fill again from the peers. The node still knows how far it has copied, so nothing returns.
func (h *History) Configure() {
	h.brief.Store(int64(max(1, min(h.longWait()/20, maxBrief))))
	h.mu.Lock()
	defer h.mu.Unlock()

	maxBytes := h.env.Options().MaxHistory
	if maxBytes < h.archive.maxBytes {
		h.shrunk.Store(true)
		if erases(maxBytes) {
			h.erased.Store(true)
			h.hour, h.day, h.unsaved.waits = hourWindow(), dayWindow(), make(summary)
		}
	}
	h.archive.resize(maxBytes)
}

// erases reports whether a max_history fits no record. The rankings then go too, because they name keys.
func erases(maxBytes int) bool { return maxBytes < recordBytes }

func (h *History) longWait() time.Duration {
	if long := h.env.Options().LongWait; long > 0 {
		return long
	}
	return lockcore.Forever
}

// Ignores reports whether the caller may leave out Observe for a single grant, release or new waiter,
// unless that is the end of a run.
func (h *History) Ignores(e *lockcore.Effect) bool { return h.Brief(e.Age) && !hasNote(e) }

// EndsRun reports whether e releases a monitored key. Every request passes here and through Ignores, so
// each must stay small enough for the compiler to inline.
func (h *History) EndsRun(shard int, e *lockcore.Effect) bool {
	return e.Kind == lockcore.Released && h.observers[shard].shard.Monitors(e.Key)
}

// Brief reports whether a wait or hold is too short to matter.
func (h *History) Brief(age time.Duration) bool { return int64(age) < h.brief.Load() }

// handover returns the longest gap between two holds that counts as held. It has room for a brief hold,
// which the history may not see, and for the round trip of an offer.
func (h *History) handover() time.Duration { return 2 * time.Duration(h.brief.Load()) }

// Observe implements [shards.Observer].
func (h *History) Observe(shard int, effects []lockcore.Effect, cause shards.Cause) {
	o, notable := &h.observers[shard], cause.ForcedBy != nil || cause.MergedToken != 0
	for i := range effects {
		e := &effects[i]
		switch e.Kind {
		case lockcore.Granted, lockcore.TimedOut, lockcore.Withdrawn, lockcore.Abandoned:
			if e.Age > 0 && endsWait(e, &cause) {
				o.waits.count(e)
			}
			notable = notable || !h.Brief(e.Age) || e.Kind == lockcore.TimedOut || e.Kind == lockcore.Abandoned
		case lockcore.Released:
			if h.Ignores(e) && !o.isDetachedRun(e) {
				o.noteBriefRun(e)
			} else {
				notable = true
			}
		case lockcore.Expired:
			notable = true
		case lockcore.Kept:
			notable = notable || e.Final
		}
	}
	if notable {
		o.examine(effects, &cause)
	}
}

// ObserveHandover is a faster Observe for the release of a brief hold, followed by one grant.
func (h *History) ObserveHandover(shard int, effects []lockcore.Effect, cause *shards.Cause) {
	o, grant := &h.observers[shard], &effects[1]
	if grant.Age > 0 && endsWait(grant, cause) {
		o.waits.count(grant)
	}
	if !h.Brief(grant.Age) && !o.absorbHandover(&effects[0], grant) {
		o.examine(effects, cause)
	}
}

// endsWait reports whether the end of an acquire is news. It is not if it only repeats a reply, or a
// grant of another node.
func endsWait(e *lockcore.Effect, cause *shards.Cause) bool {
	return !e.Echo && (cause.MergedToken == 0 || e.Token != cause.MergedToken)
}

// Housekeep sums up the recent waits and samples the load. Call it once a second.
func (h *History) Housekeep() {
	h.collect()
	h.collectBriefRuns()
	now := h.env.Now()
	h.mu.Lock()
	h.archive.capDropped(h.env.Wall())
	h.series.sample(h.ledger.Waiters.Used(), h.coverage.active())
	due := h.series.due(now)
	h.mu.Unlock()
	if due {
		stats := h.shards.Stats()
		h.mu.Lock()
		defer h.mu.Unlock()
		h.series.finishStep(now, h.env.Wall(), &stats)
		h.unsaved.points++
	}
}

// collect moves the shards' sums to the windows, and lets the shards forget what they no longer need.
func (h *History) collect() {
	// In this order, each wait for a pool is either settled or still keeps the past of its members.
	pooledSince := h.shards.Pools.AwaitedSince()
	h.SettlePools()
	h.pools.prune(pooledSince)

	now := h.env.Now()
	for i := range h.observers {
		o := &h.observers[i]
		var waits summary
		o.shard.Read(func() {
			waits = o.waits.take()
			o.watches.prune(o.shard, pooledSince)
			o.frequent = 0
		})
		if len(waits) > 0 {
			h.mu.Lock()
			h.hour.add(now, waits)
			h.day.add(now, waits)
			h.series.noteWaits(waits)
			h.unsaved.waits.merge(waits)
			h.unsaved.waits.makeRoom(maxBucketKeys)
			h.mu.Unlock()
		}
	}
}

// NoteDeadlock records one wait of a possible deadlock that has lasted for a while. circle has all
// its keys.
func (h *History) NoteDeadlock(circle []string, key string, waiter, holder *lockcore.Owner, lasted time.Duration) {
	if len(circle) > maxCircle {
		circle = nil
	}
	mono, wall := h.env.Clock()
	h.mu.Lock()
	level := h.crowd.count(lockcore.Instant(mono), Deadlock, &lockcore.Effect{Key: []byte(key), Owner: waiter, Age: lasted}, false)
	number := h.archive.nextNumber(wall)
	h.mu.Unlock()
	h.keep(&Record{
		Number: number, Kind: Deadlock, Key: key, circle: circle, Span: Span{Who: waiter.Named(), Until: wall, For: lasted},
		Holders: []Hold{{Span: Span{Who: holder.Named(), Until: wall, For: lasted}, End: EndHeld}}, HolderCount: 1,
	}, level)
}
