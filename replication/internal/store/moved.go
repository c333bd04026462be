package store

import (
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/journal"
)

// An operator can move or delete the directory under a running node. The next start must not take older files for
// the latest ones, wherever it looks:
//
//	the directory is               the next start looks        and finds
//	renamed                        at the new path             the journal, which has followed the rename
//	renamed                        at the old path             the last snapshot of a planned stop, or else renamedName
//	deleted, or replaced by a copy at the old path             the journal that the node has begun there
//	replaced by other data         at the old path             that data, and a note of the locks: see foreign.go
//	copied                         in the copy                 a home that differs, so it waits
//
// A snapshot of the disk, and a backup that is restored into the same directory, keep the home. They go unnoticed.

// renamedName is an empty file at the old path of a renamed directory. Unless a manifest is beside it, it tells a start
// there that the node is not new.
const renamedName = "renamed"

// home identifies the directory in which a node runs. The JSON names are part of the manifest.
type home struct {
	// Birth is the directory's birth time in nanoseconds since 1970, or 0 if that is unknown.
	Birth int64  `json:"Birth,omitempty"`
	Boot  uint64 `json:"Boot"`
	Inode uint64 `json:"Inode"`
	// Path is a checksum.
	Path uint32 `json:"Path"`
}

// home returns the zero value if the directory cannot be identified.
func (r *Recorder) home() home {
	if r.held == nil {
		return home{}
	}
	inode, birth := r.held.Identity()
	return home{Birth: birth, Boot: r.env.Boot, Inode: inode, Path: crc32.ChecksumIEEE([]byte(r.held.Path("")))}
}

// isCopyOf reports whether the directory was copied from the one in which the node ran.
//
// A copy has another birth time. Where that is unknown, or a tool has copied it too, inode and path must both differ
// within one boot. The path alone differs after a rename, and the inode alone on file systems that number their files
// anew at each mount.
func (h home) isCopyOf(original home) bool {
	bornApart := h.Birth != 0 && original.Birth != 0 && h.Birth != original.Birth
	sameBoot := h.Boot != 0 && h.Boot == original.Boot
	return bornApart || (sameBoot && h.Inode != original.Inode && h.Path != original.Path)
}

// settleIn notes in the manifest that the node runs in this directory. The caller saves it.
func (r *Recorder) settleIn() {
	home := r.home()
	r.manifest.change(func(m *manifest) { m.Home = home })
}

// moveOut notes that the node has stopped as planned, so that a copy of the directory lacks nothing. The caller
// saves it.
func (r *Recorder) moveOut() {
	r.manifest.change(func(m *manifest) { m.Home = home{} })
	if r.locateDir() == journal.Renamed && !r.HasForeignData() {
		r.markRenamed()
	}
}

func (r *Recorder) locateDir() journal.Whereabouts {
	if r.held == nil {
		return journal.AtPath
	}
	return r.held.Locate()
}

// ClaimsPath reports whether the node still serves from its path. It does not while it has followed its directory
// elsewhere, or has stopped granting among foreign data. It reads the disk.
func (r *Recorder) ClaimsPath() bool {
	return r.locateDir() == journal.AtPath || (r.isPrivate() && r.HasForeignData())
}

// CheckDir does at once what the housekeeping does each second: it looks whether the node's directory is still at its
// path, and acts if not.
func (s *Store) CheckDir() {
	s.env.AwaitLock(&s.Journal.maintainMu)
	defer s.Journal.maintainMu.Unlock()
	s.Journal.checkDir()
}

// checkDir prepares the path for the next start if the directory has left it. The caller holds maintainMu.
func (r *Recorder) checkDir() {
	if err := r.owner.check(); err != nil {
		r.yieldToForeignData(err)
		return
	}
	r.dropUnsavedNote()

	switch r.locateDir() {
	case journal.Renamed:
		// The folder around the old path exists again after the history's next write. Until then the operator may
		// want to put a link there.
		if _, err := os.Stat(filepath.Dir(r.dir.Path(""))); err == nil {
			r.markRenamed()
		}
	case journal.Gone:
		r.env.AwaitLock(&r.compactMu)
		defer r.compactMu.Unlock()
		r.env.AwaitLock(&r.writeMu)
		defer r.writeMu.Unlock()
		r.returnToPath()
	}
}

// markRenamed writes renamedName, if the directory has locks.
func (r *Recorder) markRenamed() {
	old, m := r.owner.path, r.manifest.get()
	hasLocks := m.Locks.isOwn() || m.Quorum != 0
	if _, err := old.ReadFile(renamedName); err == nil || !hasLocks {
		return
	}
	r.env.RepeatLog().Warn("the data directory was renamed: start this node with the new path", zap.String("event", "journal-renamed"),
		zap.String("directory", string(old)), zap.Error(journal.WriteFile(old, renamedName, nil)))
}

var errDirGone = errors.New("the directory was moved or deleted")

// returnToPath leaves the held directory, and writes a manifest at its path. That says that the files beside it
// lack this node's decisions, until a new journal has them. The caller holds compactMu and writeMu.
func (r *Recorder) returnToPath() {
	r.env.Log().Warn("the data directory was moved or deleted: writing new files at its path", zap.String("event", "journal-displaced"),
		zap.String("directory", r.dir.Path("")))
	r.closeFiles()
	r.manifest.recreate(func() {
		r.owner.releaseDir()
		r.barQuorumLog()
	})
	r.onDisk = true
	defer r.OnChange()

	_ = r.owner.path.Create() // The manifest's write reports a failure.
	var err error
	if r.manifest.get().Locks.isOwn() {
		err = r.markIncomplete()
	} else {
		r.settleIn()
		err = r.saveManifest()
	}
	if err != nil {
		r.noteFailure(errors.Join(errDirGone, err))
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.reserve = reserve{least: r.reserve.least, most: r.reserve.most}
	if r.phase == deciding {
		r.beginRun()
	} else {
		r.endRun()
	}
}

// barQuorumLog keeps a start from voting by a log at the path, until the quorum has written its own there.
func (r *Recorder) barQuorumLog() {
	r.mu.Lock()
	inQuorum := r.phase == closed
	r.mu.Unlock()

	r.manifest.change(func(m *manifest) {
		r.returns.Add(1)
		if inQuorum {
			m.Bar = &Bar{Cause: "the data directory was moved, and the last process ended before it had written its log there"}
		}
	})
}

// ReleaseDir closes the directory. Call it at the end of a stop.
func (r *Recorder) ReleaseDir() {
	defer r.lockFiles()()
	if r.held != nil {
		r.owner.releaseDir()
	}
}
