package journal

import "io"

// Guard returns dir for a user that may lose its right to it. Each access by name first calls check, and fails with
// its error. Files that are open already stay usable.
func Guard(dir Dir, check func() error) Dir { return guardedDir{dir, check} }

type guardedDir struct {
	dir   Dir
	check func() error
}

func (d guardedDir) Path(name string) string { return d.dir.Path(name) }

func (d guardedDir) Open(name string) (File, error) {
	if err := d.check(); err != nil {
		return nil, err
	}
	return d.dir.Open(name)
}

func (d guardedDir) ReadFile(name string) ([]byte, error) {
	if err := d.check(); err != nil {
		return nil, err
	}
	return d.dir.ReadFile(name)
}

func (d guardedDir) OpenReader(name string) (io.ReadCloser, int64, error) {
	if err := d.check(); err != nil {
		return nil, 0, err
	}
	return openReader(d.dir, name)
}

func (d guardedDir) Rename(from, to string) error {
	if err := d.check(); err != nil {
		return err
	}
	return d.dir.Rename(from, to)
}

func (d guardedDir) Remove(name string) error {
	if err := d.check(); err != nil {
		return err
	}
	return d.dir.Remove(name)
}
