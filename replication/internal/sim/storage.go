package sim

import (
	"time"

	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/memstorage"
)

// storage is a host's disk. It outlives the host's processes.
type storage struct {
	values memstorage.Storage
	backup map[string]string
	// journal is the journal's directory. It suffers every fault that values do.
	journal, journalBackup *memdisk.Dir
	// history is the file of the history. historyLost is set once it has missed a save, or was lost.
	history     []byte
	historyLost bool
	// broken makes every access fail.
	broken bool
	// full lets no file grow.
	full bool
	// hangs blocks every access, since hangsSince.
	hangs      bool
	hangsSince time.Duration
	// syncTime is the longest time of a sync, or 0 if a sync takes no time.
	syncTime time.Duration
	// lossy is set once the disk may have lost or missed a decision.
	lossy bool
	// tampered is set once it may have done so without a trace. reportedLoss is set once a node has
	// said that it is in doubt.
	tampered, reportedLoss bool
	// erased reports whether the disk was wiped or restored since its host last started. onErase is told of that.
	erased  bool
	onErase func()
	// earlier holds the values before each write since the last power loss.
	earlier []map[string]string
}

func newStorage() *storage {
	s := &storage{journal: new(memdisk.Dir), onErase: func() {}}
	s.values.IgnoresContext = true // Contexts do not follow the simulated time.
	return s
}

// watch makes access run before each access to the journal, and before each write to the values.
func (s *storage) watch(access func(op, name string)) {
	s.journal.Before(access)
	s.values.BeforeWrite = func() {
		access("store", "the storage")
		s.earlier = append(s.earlier, s.values.Files())
	}
}

// syncs reports whether an access includes a sync on a real disk.
func (s *storage) syncs(op, name string) bool {
	if op == "rename" || op == "remove" {
		_, exists := s.journal.Files()[name]
		return exists
	}
	return op == "sync" || op == "store"
}

func (s *storage) setBroken(broken bool) {
	s.broken = broken
	s.noteFault(broken)
}

func (s *storage) setFull(full bool) {
	s.full = full
	s.noteFault(full)
}

func (s *storage) noteFault(begins bool) {
	s.lossy = s.lossy || begins
	s.applyFaults()
}

// isBlank reports whether no node has stored a generation or a manifest here.
func (s *storage) isBlank() bool {
	_, hasManifest := s.journal.Files()["manifest"]
	return len(s.values.Files()) == 0 && !hasManifest
}

func (s *storage) applyFaults() {
	s.values.Repair()
	s.journal.FailAll(nil)
	s.journal.Fill(s.full)
	if s.full {
		s.values.BreakAt("store", memstorage.Any, memstorage.Fails)
	}
	if s.broken {
		s.failAll()
	}
}

func (s *storage) failAll() {
	s.values.BreakAt(memstorage.Any, memstorage.Any, memstorage.Fails)
	s.journal.FailAll(memstorage.ErrBroken)
}

func (s *storage) takeBackup() { s.backup, s.journalBackup = s.values.Files(), s.journal.Clone() }

// restoreBackup reverts to the last backup, if there is one.
func (s *storage) restoreBackup() {
	if s.journalBackup != nil {
		s.replace(s.backup, s.journalBackup.Clone())
	}
}

func (s *storage) wipe() { s.replace(nil, new(memdisk.Dir)) }

func (s *storage) replace(values map[string]string, journal *memdisk.Dir) {
	s.history, s.historyLost = nil, true
	s.values.SetFiles(values)
	s.journal = journal
	s.lossy = true
	s.tampered = true
	s.erased = true
	s.onErase()
	s.setBroken(s.broken)
}

// losePower keeps a random part of the journal's writes that were not synced.
func (s *storage) losePower(r rng) {
	kept := pick(r, 0, 0.5, 0.9, 1)
	s.journal.LosePower(func() bool { return r.chance(kept) })
}
