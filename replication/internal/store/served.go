package store

import (
	"encoding/binary"
	"errors"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/journal"
)

// servedNote has a bound of the last process that decided or followed, as 8 bytes in little-endian order.
// It outdates the state files of earlier processes, which a storage can bring back after a power loss.
// The journal does so too, but a node may have none: as a standby, with journal off, or after a fault.
const servedNote = "served"

// earlierNote is what a start has found in servedNote. It is zero if there was none, as in older data.
type earlierNote struct {
	bound uint64
	// void reports whether the note is damaged, or could not be written.
	void bool
}

func readServed(dir journal.Dir) (earlierNote, error) {
	note, err := journal.ReadNote(dir, servedNote)
	if !errors.Is(err, journal.ErrChecksum) && (err != nil || note == nil) {
		return earlierNote{}, err
	}
	if len(note) != 8 || binary.LittleEndian.Uint64(note) > oplog.MaxGeneration {
		return earlierNote{void: true}, nil
	}
	return earlierNote{bound: binary.LittleEndian.Uint64(note)}, nil
}

// noteServed writes the note once in a process, and again only for a lower bound. A note above the bound
// would outdate this process's own state file. The caller holds mu.
func (s *Store) noteServed(bound uint64) {
	if bound == 0 || s.served != 0 && s.served <= bound {
		return
	}
	err := s.Journal.withDir(func(dir journal.Dir) error {
		return journal.WriteNote(dir, servedNote, binary.LittleEndian.AppendUint64(nil, bound))
	})
	if err == nil {
		s.served = bound
		return
	}
	s.voidServed()
	s.env.RepeatLog().Warn("cannot note that this node has served: the next start may doubt its state file",
		zap.String("event", "served-not-stored"), zap.Error(err))
}

// voidServed makes the next start doubt a state file that no journal vouches for. The caller holds mu.
func (s *Store) voidServed() {
	s.served = 0
	_ = s.Journal.withDir(func(dir journal.Dir) error { return journal.VoidNote(dir, servedNote) })
}

// forgetServed leaves it to the journal, if the node begins one, whether the state file is the latest.
// The caller holds mu.
func (s *Store) forgetServed() {
	if s.servedEarlier.bound != 0 {
		_ = s.Journal.withDir(func(dir journal.Dir) error { return dir.Remove(servedNote) })
	}
}
