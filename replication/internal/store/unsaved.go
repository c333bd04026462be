package store

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/journal"
)

// A node that finds foreign data cannot save its locks. It leaves one file among that data, which makes the next
// start wait for them. The file has unsavedMagic, and then the JSON of unsavedLocks.
const (
	unsavedName  = "unsaved-locks"
	unsavedMagic = "caddylock unsaved-locks 1\n"
)

// unsavedLocks describes the locks of a process that could not save them. The JSON names are the format of the file.
type unsavedLocks struct {
	// Until is their last expiry. Left is the most that was left of any lease, in case the clock is set back.
	Until time.Time     `json:"Until"`
	Left  time.Duration `json:"Left"`
	// Generation is the one whose copies have the locks, and Alone reports whether no peer had such a copy.
	Generation uint64 `json:"Generation,omitempty"`
	Alone      bool   `json:"Alone,omitempty"`
	// Floor is the manifest's.
	Floor uint64 `json:"Floor,omitempty"`
}

// leftAt returns how long the locks can still last. u may be nil.
func (u *unsavedLocks) leftAt(now time.Time) time.Duration {
	if u == nil {
		return 0
	}
	return max(0, min(u.Left, u.Until.Sub(now)))
}

// outlast makes u cover further locks.
func (u *unsavedLocks) outlast(until time.Time, left time.Duration) {
	if until.After(u.Until) {
		u.Until, u.Left = until, max(u.Left, left)
	}
}

// readUnsavedLocks returns nil if dir has no such file. The locks of a damaged one can last for maxLease.
func readUnsavedLocks(dir journal.Dir, now time.Time, maxLease time.Duration) (*unsavedLocks, error) {
	file, err := dir.ReadFile(unsavedName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	u := new(unsavedLocks)
	text, known := bytes.CutPrefix(file, []byte(unsavedMagic))
	if !known || json.Unmarshal(text, u) != nil || max(u.Generation, u.Floor) > oplog.MaxGeneration {
		return &unsavedLocks{Until: now.Add(maxLease), Left: maxLease, Alone: true}, nil
	}
	return u, nil
}

// unsavedNote is what a process knows of its file.
type unsavedNote struct {
	mu sync.Mutex
	// locks only ever grows while the data is foreign, because the tables are empty while they are being replaced.
	locks unsavedLocks
	// written reports whether the process has left a file. The recorder's maintainMu guards it.
	written bool
}

// noteUnsavedLocks adds the locks in the tables to the note, and returns it.
func (r *Recorder) noteUnsavedLocks() unsavedLocks {
	var left time.Duration
	r.shards.Walk(func(h *lockcore.Held) { left = max(left, h.Left) }, func(*lockcore.Waiting) {})
	m := r.manifest.get()

	r.unsaved.mu.Lock()
	defer r.unsaved.mu.Unlock()
	u := &r.unsaved.locks
	if left > 0 { // Whole seconds keep the same locks from changing the file.
		u.outlast(r.env.Wall().Add(left+time.Second-1).Truncate(time.Second).UTC(), left)
	}
	u.Generation, u.Alone, u.Floor = max(m.Lineage.Last().Generation, m.Followed), m.Alone, m.Floor
	return *u
}

// writeUnsavedNote brings the file up to date. It keeps the locks of an earlier process that has found the same data.
// The caller holds maintainMu.
func (r *Recorder) writeUnsavedNote() {
	u, now, dir := r.noteUnsavedLocks(), r.env.Wall(), r.owner.path
	if u.leftAt(now) == 0 {
		return
	}

	if found, _ := readUnsavedLocks(dir, now, r.env.Options().MaxLease); found != nil { // After an error, the write decides.
		u.outlast(found.Until, found.Left)
		if *found == u {
			return
		}
	}
	text, _ := json.Marshal(&u) // It fails only after the year 9999.
	r.unsaved.written = true
	if err := journal.WriteFile(dir, unsavedName, append([]byte(unsavedMagic), text...)); err != nil {
		r.env.RepeatLog().Error("cannot tell the next start of this node's locks; unless a peer has them, do not restart the node before they expire",
			zap.String("event", "unsaved-locks-not-noted"), zap.Time("last_expiry", u.Until), zap.Error(err))
	}
}

// dropUnsavedNote forgets the note once the node has its own data again. The caller holds maintainMu.
func (r *Recorder) dropUnsavedNote() {
	r.unsaved.mu.Lock()
	r.unsaved.locks = unsavedLocks{}
	r.unsaved.mu.Unlock()

	if r.unsaved.written {
		r.unsaved.written = false
		_ = r.owner.path.Remove(unsavedName) // Usually it has left with the foreign data.
	}
}
