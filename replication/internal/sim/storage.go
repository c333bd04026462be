package sim

import (
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/memstorage"
)

// storage is a host's disk. It outlives the host's processes.
type storage struct {
	values memstorage.Storage
	backup map[string]string
	// journal is the journal's directory. It suffers every fault that values do.
	journal, journalBackup *memdisk.Dir
	// broken makes every access fail.
	broken bool
	// lossy is set once the disk may have lost or missed a decision.
	lossy bool
	// tampered is set once it may have done so without a trace. reportedLoss is set once a node has
	// said that it is in doubt.
	tampered, reportedLoss bool
	// earlier holds the values before each write since the last power loss.
	earlier []map[string]string
}

func newStorage() *storage {
	s := &storage{journal: new(memdisk.Dir)}
	s.values.IgnoresContext = true // Contexts do not follow the simulated time.
	s.values.BeforeWrite = func() { s.earlier = append(s.earlier, s.values.Files()) }
	return s
}

func (s *storage) setBroken(broken bool) {
	s.broken, s.lossy = broken, s.lossy || broken
	s.tampered = s.tampered || broken && len(s.values.Files()) == 0 // The node could note nothing at all.
	s.values.Repair()
	s.journal.FailAll(nil)
	if broken {
		s.values.BreakAt(memstorage.Any, memstorage.Any, memstorage.Fails)
		s.journal.FailAll(memstorage.ErrBroken)
	}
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
	s.values.SetFiles(values)
	s.journal = journal
	s.lossy = true
	s.tampered = true
	s.setBroken(s.broken)
}

// losePower keeps a random part of the journal's writes that were not synced.
func (s *storage) losePower(r rng) {
	kept := pick(r, 0, 0.5, 0.9, 1)
	s.journal.LosePower(func() bool { return r.chance(kept) })
}
