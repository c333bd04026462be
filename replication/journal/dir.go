package journal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// Dir is the directory of a journal. Its methods may be called concurrently. Errors name the file,
// and match [fs.ErrNotExist] if it is missing.
type Dir interface {
	// Open opens a file for writing, and creates it if necessary.
	Open(name string) (File, error)
	ReadFile(name string) ([]byte, error)
	// Rename and Remove return once all changes of the directory are on the disk.
	Rename(from, to string) error
	Remove(name string) error
	// Path returns a file's name for an operator.
	Path(name string) string
}

// File is an open file of a [Dir].
type File interface {
	io.WriterAt
	io.Closer
	Size() (int64, error)
	Truncate(size int64) error
	// Sync returns once the content is on the disk.
	Sync() error
}

// OSDir is a directory of the operating system. It is created when it is first written.
type OSDir string

// Path implements [Dir].
func (d OSDir) Path(name string) string { return filepath.Join(string(d), name) }

// Open implements [Dir].
func (d OSDir) Open(name string) (File, error) {
	if err := d.Create(); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(d.Path(name), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	return osFile{file}, nil
}

// Create creates the directory and its parents, and returns once they are on the disk.
func (d OSDir) Create() error {
	parent := OSDir(filepath.Dir(string(d)))
	if _, err := os.Stat(string(d)); !errors.Is(err, fs.ErrNotExist) || parent == d {
		return err
	}
	if err := parent.Create(); err != nil {
		return err
	}
	if err := os.Mkdir(string(d), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return parent.sync()
}

// ReadFile implements [Dir].
func (d OSDir) ReadFile(name string) ([]byte, error) {
	data, err := os.ReadFile(d.Path(name))
	if errors.Is(err, syscall.ENOTDIR) { // A file in the directory's place has no journal in it.
		err = fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	}
	return data, err
}

// Rename implements [Dir].
func (d OSDir) Rename(from, to string) error {
	if err := rename(d.Path(from), d.Path(to)); err != nil {
		return err
	}
	return d.sync()
}

// Remove implements [Dir].
func (d OSDir) Remove(name string) error {
	if err := os.Remove(d.Path(name)); err != nil {
		return err
	}
	return d.sync()
}

func (d OSDir) sync() error {
	if runtime.GOOS == "windows" {
		return nil // Windows cannot sync a directory.
	}
	dir, err := os.Open(string(d))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

type osFile struct{ *os.File }

func (f osFile) Size() (int64, error) { return f.Seek(0, io.SeekEnd) }
