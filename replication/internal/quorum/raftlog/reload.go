package raftlog

import (
	"errors"
	"io"

	"github.com/caddylock/caddylock/replication/journal"
)

// Loading reports whether the tables are being filled, from the disk or by the leader.
func (l *Log) Loading() bool { return l.reloadDue && !l.halted || l.incoming != nil }

// reload makes Flush fill unloaded tables from the snapshot on the disk and the entries in memory.
func (l *Log) reload() { l.reloadDue = l.mode == unloaded && l.incoming == nil }

// beginReload reads the snapshot in the background. It takes the place of a write, so that no compaction
// can free the entries that follow this snapshot.
func (l *Log) beginReload() {
	in := &Incoming{loader: loader{set: l.Shards}}
	l.incoming, l.reloadDue = in, false

	var readErr error
	l.startWrite(func() error {
		readErr = in.readFrom(l.Dir)
		return nil
	}, func() {
		if l.incoming == in { // Otherwise the log was reset meanwhile.
			l.finishReload(readErr)
		}
	})
}

func (l *Log) finishReload(err error) {
	in := l.takeIncoming()
	if err == nil {
		err = l.adoptLoaded(&in.loader, *in.state, l.state.Index)
	} else {
		l.unload()
	}

	switch {
	case errors.Is(err, journal.ErrDamaged), errors.Is(err, errMalformed):
		l.halt(err)
	case err != nil:
		l.Fail(err)
	}
}

// readFrom loads the node's own snapshot. It does not hold mu while it reads, because the log takes mu to
// cancel the loading.
func (in *Incoming) readFrom(dir journal.Dir) error {
	file, err := journal.OpenSnapshot(dir)
	if err != nil {
		return err
	}
	defer file.Close()

	head, err := readSnapshotHead(file.Next)
	if err != nil {
		return err
	}
	in.state = &head.state

	for {
		record, err := file.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = in.addShard(record)
		}
		if err != nil {
			return err
		}
	}
}

func (in *Incoming) addShard(record []byte) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.ended {
		return nil
	}
	return in.loader.add(record)
}
