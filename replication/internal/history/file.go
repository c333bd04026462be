package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/caddylock/caddylock/replication/journal"
)

const (
	// pieceBytes is how much is written between two syncs. A sync of the journal may have to wait for
	// all that is unwritten on the same disk.
	pieceBytes = 256 << 10
	// spareBytes is the free space that the history leaves to the journal.
	spareBytes = 16 << 20
	// minGrowth keeps a small file from being replaced all the time.
	minGrowth = 1 << 20
)

// maxFileBytes returns the limit of the file. A record takes about as much there as in memory, and the
// rankings take up to 14 MiB with the longest keys.
func maxFileBytes(maxHistory int) int64 { return 2*int64(maxHistory) + 16<<20 }

var errMustReplace = errors.New("the file has reached its limit, or something else has changed it")

// file writes the history's file. It is not safe for concurrent use.
type file struct {
	dir  journal.Dir
	name string
	// size grows up to limit. limit is 0 until this process has replaced the file, and after an error.
	size, limit int64
}

// replace writes a new file, and puts it in the place of the old one once it is complete.
func (f *file) replace(ctx context.Context, whole *batch, limit int64) error {
	next := file{dir: f.dir, name: f.name + ".new", limit: limit}
	_ = f.dir.Remove(next.name) // A crash can leave one. If it stays, append fails.

	err := next.append(ctx, whole)
	if err == nil {
		err = f.dir.Rename(next.name, f.name)
	}
	if err != nil {
		_ = f.dir.Remove(next.name) // The next attempt tries again.
		return err
	}

	f.size = next.size
	f.limit = min(limit, f.size+f.size/2+minGrowth)
	return nil
}

// remove deletes the file, so that the next save replaces it.
func (f *file) remove() error {
	f.limit = 0
	if err := f.dir.Remove(f.name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// append adds a batch. It opens the file each time, and so notices that an operator has deleted it.
func (f *file) append(ctx context.Context, b *batch) error {
	open, err := f.dir.Open(f.name)
	if err != nil {
		return err
	}
	defer func() { _ = open.Close() }() // Sync reports the errors that matter.

	if size, err := open.Size(); err != nil || size != f.size {
		return cmp.Or(err, errMustReplace)
	}

	var piece []byte
	if f.size == 0 {
		piece = []byte(magic)
	}
	for e := range b.entries {
		if len(piece) >= pieceBytes {
			if err := f.write(ctx, open, piece, true); err != nil {
				return err
			}
			piece = piece[:0]
		}
		piece = appendEntry(piece, e)
	}
	return f.write(ctx, open, piece, b.notable)
}

func (f *file) write(ctx context.Context, open journal.File, data []byte, sync bool) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case f.size+int64(len(data)) > f.limit:
		return errMustReplace
	case f.diskNearlyFull():
		return fmt.Errorf("less than %d MiB are free for %s", spareBytes>>20, f.dir.Path(fileName))
	}

	n, err := open.WriteAt(data, f.size)
	f.size += int64(n)
	if err != nil || !sync {
		return err
	}
	return open.Sync()
}

func (f *file) diskNearlyFull() bool {
	disk, ok := f.dir.(interface{ Free() (uint64, error) })
	if !ok {
		return false
	}
	free, err := disk.Free()
	return err == nil && free < spareBytes
}
