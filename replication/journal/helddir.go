package journal

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime"
	"sync"
)

// HeldDir is an [OSDir] that keeps descriptors from its first write on: of the directory, of one file in it
// and of the reserve. So its writes follow a directory that is renamed, and a last snapshot needs no new descriptor.
type HeldDir struct {
	path OSDir
	// marker names the file whose presence shows that the directory is in use.
	marker string

	mu sync.Mutex
	// root is nil until the first write. self is the same directory, for its syncs.
	root *os.Root
	self *os.File
	open map[string]*os.File
}

// Hold returns a HeldDir. On Windows it returns nil, because a directory with open files cannot be moved there, and an
// open file cannot be replaced.
func Hold(path OSDir, marker string) *HeldDir {
	if runtime.GOOS == "windows" {
		return nil
	}
	return &HeldDir{path: path, marker: marker, open: make(map[string]*os.File)}
}

// Path implements [Dir].
func (d *HeldDir) Path(name string) string { return d.path.Path(name) }

// hold returns the directory, and creates it if necessary.
func (d *HeldDir) hold() (root *os.Root, self *os.File, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.root != nil {
		return d.root, d.self, nil
	}

	if err := d.path.Create(); err != nil {
		return nil, nil, err
	}
	root, err = os.OpenRoot(string(d.path))
	if err != nil {
		return nil, nil, err
	}
	self, err = root.Open(".")
	if err != nil {
		return nil, nil, errors.Join(d.withPath(err), root.Close())
	}
	d.root, d.self = root, self
	return root, self, nil
}

// withPath adds the directory to an error of [os.Root], which has only the file's name.
func (d *HeldDir) withPath(err error) error {
	if pathErr, ok := err.(*fs.PathError); ok {
		return &fs.PathError{Op: pathErr.Op, Path: d.Path(pathErr.Path), Err: pathErr.Err}
	}
	if linkErr, ok := err.(*os.LinkError); ok {
		return &os.LinkError{Op: linkErr.Op, Old: d.Path(linkErr.Old), New: d.Path(linkErr.New), Err: linkErr.Err}
	}
	return err
}

func (d *HeldDir) keepsOpen(name string) bool { return name == d.marker || name == reserveFile }

// Open implements [Dir].
func (d *HeldDir) Open(name string) (File, error) {
	root, _, err := d.hold()
	if err != nil {
		return nil, err
	}
	if !d.keepsOpen(name) {
		file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			return nil, d.withPath(err)
		}
		return osFile{file}, nil
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.open[name] == nil {
		file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			return nil, d.withPath(err)
		}
		d.open[name] = file
	}
	return heldFile{osFile{d.open[name]}}, nil
}

// heldFile is a file that its [HeldDir] closes.
type heldFile struct{ osFile }

func (heldFile) Close() error { return nil }

// current returns the directory if it is held, and otherwise nil.
func (d *HeldDir) current() *os.Root {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.root
}

// ReadFile implements [Dir].
func (d *HeldDir) ReadFile(name string) ([]byte, error) {
	root := d.current()
	if root == nil {
		return d.path.ReadFile(name)
	}
	data, err := root.ReadFile(name)
	return data, d.withPath(err)
}

// OpenReader implements [PiecewiseDir].
func (d *HeldDir) OpenReader(name string) (io.ReadCloser, int64, error) {
	root := d.current()
	if root == nil {
		return d.path.OpenReader(name)
	}
	file, err := root.Open(name)
	if err != nil {
		return nil, 0, d.withPath(err)
	}
	return withSize(file)
}

// Rename implements [Dir].
func (d *HeldDir) Rename(from, to string) error {
	root, self, err := d.hold()
	if err != nil {
		return err
	}
	if err := root.Rename(from, to); err != nil {
		return d.withPath(err)
	}

	d.forget(from, to)
	if d.keepsOpen(to) {
		_, _ = d.Open(to) // Otherwise the next write opens it.
	}
	return self.Sync()
}

// Remove implements [Dir].
func (d *HeldDir) Remove(name string) error {
	root, self, err := d.hold()
	if err != nil {
		return err
	}
	if err := root.Remove(name); err != nil {
		return d.withPath(err)
	}
	d.forget(name)
	return self.Sync()
}

// forget closes the files that no longer have these names.
func (d *HeldDir) forget(names ...string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range names {
		if file := d.open[name]; file != nil {
			_ = file.Close() // Sync reports the errors that matter.
			delete(d.open, name)
		}
	}
}

// Release closes the descriptors. The next write holds the directory that has the path then.
func (d *HeldDir) Release() {
	d.forget(d.marker, reserveFile)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.root != nil {
		_, _ = d.root.Close(), d.self.Close()
		d.root, d.self = nil, nil
	}
}

// Whereabouts says what has become of a held directory.
type Whereabouts uint8

const (
	// AtPath means that the path still leads to it, as far as the system tells. Until the marker is open, it means only
	// that the directory is not deleted.
	AtPath Whereabouts = iota
	// Renamed means that it has another path, and its own leads to no marker.
	Renamed
	// Gone means that it was deleted or emptied, or that a copy has its path.
	Gone
)

// Locate finds out where the directory is. It needs no new descriptor.
func (d *HeldDir) Locate() Whereabouts {
	d.mu.Lock()
	root, marker := d.root, d.open[d.marker]
	d.mu.Unlock()
	if marker == nil {
		// Only the marker tells a copy from other data, so the verdict waits for it. A deleted directory never gets one.
		if root != nil && d.HasLeftPath() && isDeleted(root) {
			return Gone
		}
		return AtPath
	}
	own, err := marker.Stat()
	if err != nil {
		return AtPath
	}

	atPath, pathErr := os.Stat(d.Path(d.marker))
	if pathErr == nil && !os.SameFile(own, atPath) {
		return Gone
	}
	if !errors.Is(pathErr, fs.ErrNotExist) {
		return AtPath
	}
	if _, err := root.Stat(d.marker); errors.Is(err, fs.ErrNotExist) {
		return Gone
	}
	return Renamed
}

// HasLeftPath reports whether a directory is held, and its path leads to another one or to none. d may be nil.
func (d *HeldDir) HasLeftPath() bool {
	if d == nil {
		return false
	}
	d.mu.Lock()
	self := d.self
	d.mu.Unlock()
	own, err := self.Stat() // It fails for nil.
	if err != nil {
		return false
	}

	atPath, err := os.Stat(string(d.path))
	return errors.Is(err, fs.ErrNotExist) || (err == nil && !os.SameFile(own, atPath))
}

// isDeleted tries to add an entry, which a deleted directory refuses. Not every file system shows a deletion in the
// count of links.
func isDeleted(root *os.Root) bool {
	const name = "probe-folder"
	err := root.Mkdir(name, 0o700)
	_ = root.Remove(name) // Otherwise the next try removes it.
	return errors.Is(err, fs.ErrNotExist)
}

// Identity returns the directory's number in its file system, and its birth time in nanoseconds since 1970. A rename
// keeps both, and a copy gets others. Each is 0 if it is unknown.
func (d *HeldDir) Identity() (inode uint64, birth int64) {
	d.mu.Lock()
	self := d.self
	d.mu.Unlock()

	if self == nil {
		opened, err := os.Open(string(d.path))
		if err != nil {
			return 0, 0
		}
		defer func() { _ = opened.Close() }()
		self = opened
	}
	info, err := self.Stat()
	if err != nil {
		return 0, 0
	}
	return inodeOf(info), birthOf(self)
}
