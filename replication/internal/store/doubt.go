package store

import (
	"encoding/json"
	"errors"
	"io/fs"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/journal"
)

// Doubt says that a node may lack locks that clients still hold. The JSON names are part of the peer
// protocol and of the file that keeps it.
type Doubt struct {
	// Since is when the loss was noticed.
	Since time.Time `json:"Since"`
	Cause string    `json:"Cause"`
	// Wait is how much longer the node grants nothing, because those locks may last so long. It is 0
	// if the node grants anyway. The doubt then lasts until an operator ends it.
	Wait time.Duration `json:"Wait,omitempty"`
}

const doubtFile = "doubt"

// Doubts holds a node's doubt, and keeps it over a restart. A restart begins its wait again. Its
// methods may be called concurrently, and the exported ones do not wait for the disk.
type Doubts struct {
	env     *env.Env
	longest longestLease

	mu sync.Mutex
	// current is nil unless the node is in doubt. Its wait ends at until.
	current *Doubt
	until   lockcore.Instant
	// ended is the start of the last doubt that has ended. A peer may not know that yet.
	ended time.Time
	// dir may be nil. unsaved reports whether its file differs from current.
	dir             journal.Dir
	unsaved, saving bool

	saveMu sync.Mutex
}

// load takes up the doubt of the previous process.
func (d *Doubts) load(dir journal.Dir) error {
	text, err := journal.ReadNote(dir, doubtFile)
	if err != nil && !errors.Is(err, journal.ErrChecksum) {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dir = dir; text == nil && err == nil {
		return nil
	}
	var stored Doubt
	if json.Unmarshal(text, &stored) != nil {
		stored = d.newDoubt(dir.Path(doubtFile)+" records a loss, but is damaged", d.env.Options().Durable())
	}
	d.replace(&stored)
	d.unsaved = false
	return nil
}

func (d *Doubts) newDoubt(cause string, waits bool) Doubt {
	doubt := Doubt{Since: d.env.Wall().UTC().Round(0), Cause: cause}
	if waits {
		doubt.Wait = d.longest.get(d.env)
	}
	return doubt
}

// Raise notes a loss. If waits is set, the node grants nothing for max_lease. An earlier doubt stays
// instead, unless only the new one waits. The store saves it before it replaces the journal.
func (d *Doubts) Raise(cause string, waits bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current == nil || waits && d.current.Wait == 0 {
		d.replace(new(d.newDoubt(cause, waits)))
	}
}

// Adopt takes the doubt of the node whose locks this one has, or ends this node's if that is nil.
func (d *Doubts) Adopt(theirs *Doubt) {
	d.mu.Lock()
	defer d.mu.Unlock()
	own := d.current
	switch {
	case theirs == nil:
		d.end("another node's locks have replaced this node's")
	case theirs.Since.Equal(d.ended):
	case own == nil || !own.Since.Equal(theirs.Since):
		d.replace(new(*theirs))
		d.saveSoon()
	}
}

// End ends the doubt, and logs the reason.
func (d *Doubts) End(reason string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current != nil {
		d.ended = d.current.Since
	}
	d.end(reason)
}

func (d *Doubts) end(reason string) {
	if d.current != nil {
		d.current, d.unsaved = nil, true
		d.saveSoon()
		d.env.Log().Info("the locks are no longer in doubt", zap.String("event", "doubt-ended"), zap.String("detail", reason))
	}
}

func (d *Doubts) replace(doubt *Doubt) {
	d.current, d.until, d.unsaved = doubt, d.env.Now().Add(max(doubt.Wait, 0)), true
	message := "locks may have been lost: this node grants their keys anyway"
	if doubt.Wait > 0 {
		message = "locks may have been lost: this node grants nothing until they have expired"
	}
	d.env.Log().Error(message, zap.String("event", "locks-in-doubt"), zap.String("cause", doubt.Cause), zap.Duration("wait", doubt.Wait))
}

// Current returns the doubt with the rest of its wait, or nil.
func (d *Doubts) Current() *Doubt {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current == nil {
		return nil
	}
	doubt := *d.current
	if doubt.Wait > 0 {
		if doubt.Wait = d.until.Until(d.env.Now()); doubt.Wait <= 0 {
			d.ended = doubt.Since
			d.end("max_lease has passed")
			return nil
		}
	}
	return &doubt
}

// Waits reports whether the doubt keeps the node from granting. d may be nil.
func (d *Doubt) Waits() bool { return d != nil && d.Wait > 0 }

// Housekeep retries a failed write, and notes a new max_lease.
func (d *Doubts) Housekeep() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if dir := d.dir; dir != nil && !d.longest.pending.Load() && d.longest.outdated(d.env) {
		d.env.Go(func() { d.longest.save(d.env, dir) })
	}
	d.saveSoon()
}

// isUnsaved reports whether there is a doubt that the next start would not find.
func (d *Doubts) isUnsaved() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.current != nil && d.unsaved
}

func (d *Doubts) saveSoon() {
	if d.unsaved && !d.saving && d.dir != nil {
		d.saving = true
		d.env.Go(d.save)
	}
}

// save brings the file up to date. A failure is not logged, because the journal fails too then.
func (d *Doubts) save() {
	d.saveMu.Lock()
	defer d.saveMu.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.unsaved && d.dir != nil {
		doubt := d.current
		d.mu.Unlock()
		err := writeDoubt(d.dir, doubt)
		d.mu.Lock()
		if err != nil {
			break
		}
		d.unsaved = d.current != doubt
	}
	d.saving = false
}

func writeDoubt(dir journal.Dir, doubt *Doubt) error {
	if doubt != nil {
		text, _ := json.Marshal(doubt) // It fails only after the year 9999.
		return journal.WriteNote(dir, doubtFile, text)
	}
	if err := dir.Remove(doubtFile); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
