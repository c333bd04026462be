package store

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/journal"
)

const longestLeaseNote = "max-lease"

// longestLease is how long a lost lock can last. After max_lease was lowered, that is the earlier value
// until it has passed once. A note keeps it over a restart.
type longestLease struct {
	// noted is the value in the note.
	noted   atomic.Int64
	pending atomic.Bool

	mu sync.Mutex
	// usedAt is when the noted value was last in force, or the start.
	usedAt lockcore.Instant
}

// load ignores a note that it cannot read, because the configured value is the best guess then.
func (l *longestLease) load(e *env.Env, dir journal.Dir) {
	if note, _ := journal.ReadNote(dir, longestLeaseNote); len(note) == 8 {
		l.noted.Store(int64(binary.LittleEndian.Uint64(note)))
	}
	l.usedAt = e.Now()
}

func (l *longestLease) get(e *env.Env) time.Duration {
	return max(time.Duration(l.noted.Load()), e.Options().MaxLease)
}

// outdated reports whether save has anything to do.
func (l *longestLease) outdated(e *env.Env) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	o, noted := e.Options(), time.Duration(l.noted.Load())
	if o.MaxLease >= noted {
		l.usedAt = e.Now()
	}
	return o.Journal != config.JournalOff && o.MaxLease != noted && (o.MaxLease > noted || e.Now().Since(l.usedAt) >= noted)
}

// save brings the note up to date, unless another call does. The next call retries a failure.
func (l *longestLease) save(e *env.Env, dir journal.Dir) {
	if limit := e.Options().MaxLease; l.outdated(e) && l.pending.CompareAndSwap(false, true) {
		defer l.pending.Store(false)
		if journal.WriteNote(dir, longestLeaseNote, binary.LittleEndian.AppendUint64(nil, uint64(limit))) == nil {
			l.noted.Store(int64(limit))
		}
	}
}
