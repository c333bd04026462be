package store

import "github.com/caddylock/caddylock/replication/journal"

// WithProgress returns dir for a writer whose disk is watched. It calls progress whenever a call that can
// change the disk has returned. A new journal takes about a dozen syncs, so the time of the whole work cannot
// tell a slow disk from one that hangs. progress may be called concurrently, and must not block.
func WithProgress(dir journal.Dir, progress func()) journal.Dir {
	watched := progressDir{dir, progress}
	if piecewise, ok := dir.(journal.PiecewiseDir); ok {
		return struct {
			progressDir
			journal.PiecewiseDir
		}{watched, piecewise}
	}
	return watched
}

type progressDir struct {
	journal.Dir
	progress func()
}

func (d progressDir) Open(name string) (journal.File, error) {
	defer d.progress()
	file, err := d.Dir.Open(name)
	if err != nil {
		return nil, err
	}
	return &progressFile{file, d.progress}, nil
}

func (d progressDir) Rename(from, to string) error {
	defer d.progress()
	return d.Dir.Rename(from, to)
}

func (d progressDir) Remove(name string) error {
	defer d.progress()
	return d.Dir.Remove(name)
}

type progressFile struct {
	journal.File
	progress func()
}

func (f *progressFile) WriteAt(data []byte, offset int64) (int, error) {
	defer f.progress()
	return f.File.WriteAt(data, offset)
}

func (f *progressFile) Truncate(size int64) error {
	defer f.progress()
	return f.File.Truncate(size)
}

func (f *progressFile) Sync() error {
	defer f.progress()
	return f.File.Sync()
}
