package sim

import (
	"fmt"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// logObserver is a zap core that passes a node's log entries to the simulator.
type logObserver struct {
	zapcore.LevelEnabler
	p *process
}

func (w *world) logger(p *process) *zap.Logger {
	return zap.New(&logObserver{zapcore.InfoLevel, p}, zap.WithClock(fixedClock{}))
}

// fixedClock keeps the logger from reading the real clock.
type fixedClock struct{}

func (fixedClock) Now() time.Time                         { return epoch }
func (fixedClock) NewTicker(d time.Duration) *time.Ticker { return time.NewTicker(d) }

// With implements zapcore.Core.
func (o *logObserver) With([]zapcore.Field) zapcore.Core { return o }

// Check implements zapcore.Core.
func (o *logObserver) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if o.Enabled(entry.Level) {
		return checked.AddCore(entry, o)
	}
	return checked
}

// Sync implements zapcore.Core.
func (o *logObserver) Sync() error { return nil }

// Write implements zapcore.Core.
func (o *logObserver) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	if o.p.dead {
		return nil
	}
	var event, addr string
	for i := range fields {
		switch fields[i].Key {
		case "event":
			event = fields[i].String
		case "peer":
			addr = fields[i].String
		}
	}
	w := o.p.host.w
	if w.tracing {
		w.tracef("%s logs: %s %s%s", o.p.host.name, entry.Message, addr, errorOf(fields))
	}
	w.observeLog(o.p, event, addr, fields)
	return nil
}

// countedEvents maps log events to the rare situations that they indicate.
var countedEvents = map[string]sometimes{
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
	"quorum-stepped-down":      sometimesLeaderSteppedDown,
	"quorum-journal-failed":    sometimesJournalFailed,
	"quorum-lost":              sometimesMajorityLost,
	"quorum-rejoined":          sometimesRejoined,
	"member-promoted":          sometimesMemberPromoted,
	"member-removed":           sometimesMemberRemoved,
}

// observeLog is called for every line that a node logs.
func (w *world) observeLog(p *process, event, addr string, fields []zapcore.Field) {
	p.logged = true
	if w.onLog != nil {
		w.onLog(p.host, event)
	}
	if s, ok := countedEvents[event]; ok {
		w.count(s)
	}
	switch event {
	case "conflict":
		p.host.conflicts = append(p.host.conflicts, conflictOf(fields))
	case "stored-locks-lost":
		p.host.notRestored = keysOf(fields)
	case "locks-in-doubt":
		w.acceptLossSoon(p)
	case "served-not-stored":
		p.manifestFailed = true
	case "paused":
		p.pauseUnnoticed = false
	case "disk-slow":
		w.noFailbackUntil = max(w.noFailbackUntil, w.now+slowDiskHoldOff)
	case "handoff-started":
		p.handoff = &handoff{to: addr, generation: p.termGeneration()}
		w.handoffStarted(p, addr)
	case "handoff-failed":
		w.handoffFailed(p)
	case "state-stored":
		// A standby that outlives the active node saves later, but its copy may be older.
		if w.lastSaver == nil || w.lastSaver != w.lastActive {
			w.lastSaver = p
		}
		w.restartModel.saved = takeInventory(p)
	case "lines-left-out":
		w.fail("calm", "%s has changed its role or generation too often in a minute", p.host.name)
	case "active-lost":
		w.activeLost[addr]++
	}
}

func fieldMap(fields []zapcore.Field) map[string]any {
	all := zapcore.NewMapObjectEncoder()
	for i := range fields {
		fields[i].AddTo(all)
	}
	return all.Fields
}

func errorOf(fields []zapcore.Field) string {
	if err, ok := fieldMap(fields)["error"]; ok {
		return fmt.Sprintf(" (%v)", err)
	}
	return ""
}

// conflict is a key that had two holders, as a node reports it.
type conflict struct{ key, token, lostToken string }

// keysOf returns the keys field of a log entry.
func keysOf(fields []zap.Field) (keys []string) {
	list, _ := fieldMap(fields)["keys"].([]any)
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
