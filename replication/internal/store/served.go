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

// readServed returns the bound in the note, or 0 if the note is missing or damaged.
func readServed(dir journal.Dir) (uint64, error) {
	note, err := journal.ReadNote(dir, servedNote)
	if err != nil && !errors.Is(err, journal.ErrChecksum) {
		return 0, err
	}
	if len(note) != 8 || binary.LittleEndian.Uint64(note) > oplog.MaxGeneration {
		return 0, nil
	}
	return binary.LittleEndian.Uint64(note), nil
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
	s.dropServed()
	s.env.RepeatLog().Warn("cannot note that this node has served: a power loss could bring an old state file back unnoticed",
		zap.String("event", "served-not-stored"), zap.Error(err))
}

// dropServed removes a note that would vouch for a state file that may lack locks. That needs no space.
// The caller holds mu.
func (s *Store) dropServed() {
	s.served = 0
	_ = s.Journal.withDir(func(dir journal.Dir) error { return dir.Remove(servedNote) })
}
