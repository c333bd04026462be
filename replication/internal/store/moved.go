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
//	copied                         at the path of the copy     a home that differs, so it waits

// renamedName is an empty file at the old path of a renamed directory. Unless a manifest is beside it, it tells a start
// there that the node is not new.
const renamedName = "renamed"

// home identifies the directory in which a journal is open. The JSON names are part of the manifest.
type home struct {
	Boot  uint64 `json:"Boot"`
	Inode uint64 `json:"Inode"`
	// Path is a checksum.
	Path uint32 `json:"Path"`
}

// home returns the zero value if the directory cannot be identified.
func (r *Recorder) home() home {
	if r.held == nil || r.env.Boot == 0 {
		return home{}
	}
	return home{Boot: r.env.Boot, Inode: r.held.Inode(), Path: crc32.ChecksumIEEE([]byte(r.held.Path("")))}
}

// isCopyOf reports whether the directory was copied from the one in which the journal was open. The path alone
// differs after a rename, and the inode alone on file systems that number their files anew at each mount.
func (h home) isCopyOf(original home) bool {
	return h.Boot == original.Boot && h.Inode != original.Inode && h.Path != original.Path
}

func (r *Recorder) locateDir() journal.Whereabouts {
	if r.held == nil {
		return journal.AtPath
	}
	return r.held.Locate()
}

// checkDir prepares the path for the next start if the directory has left it. The caller holds maintainMu.
func (r *Recorder) checkDir() {
	switch r.locateDir() {
	case journal.Renamed:
		r.markRenamed()
	case journal.Gone:
		r.env.AwaitLock(&r.compactMu)
		defer r.compactMu.Unlock()
		r.env.AwaitLock(&r.writeMu)
		defer r.writeMu.Unlock()
		r.returnToPath()
	}
}

// markRenamed writes renamedName once the folder around the old path exists again, as it does after the history's next
// write. Until then the operator may want to put a link there.
func (r *Recorder) markRenamed() {
	old := journal.OSDir(r.held.Path(""))
	_, aroundErr := os.Stat(filepath.Dir(string(old)))
	if _, err := old.ReadFile(renamedName); err == nil || aroundErr != nil || !r.manifest.get().Locks.isOwn() {
		return
	}
	r.env.RepeatLog().Warn("the data directory was renamed: after a crash, start this node with the new path", zap.String("event", "journal-renamed"),
		zap.String("directory", string(old)), zap.Error(journal.WriteFile(old, renamedName, nil)))
}

var errDirGone = errors.New("the directory was moved or deleted")

// returnToPath leaves the held directory, and writes a manifest at its path. That says that the files beside it
// lack this node's decisions, until a new journal has them. The caller holds compactMu and writeMu.
func (r *Recorder) returnToPath() {
	r.env.Log().Warn("the data directory was moved or deleted: writing new files at its path", zap.String("event", "journal-displaced"),
		zap.String("directory", r.dir.Path("")))
	r.closeFiles()
	r.held.Release()
	r.manifest.recreate()
	r.onDisk = true

	var err error
	if r.manifest.get().Locks.isOwn() {
		err = r.markIncomplete()
	} else {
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

// releaseDir closes the directory at the end of a stop.
func (r *Recorder) releaseDir() {
	defer r.lockFiles()()
	if r.held != nil {
		r.held.Release()
	}
}
