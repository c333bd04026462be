package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"slices"
)

// ErrDamaged means that a snapshot is missing or invalid, so reading it again will not help.
var ErrDamaged = errors.New("the snapshot is damaged")

// PiecewiseDir is a [Dir] that can read a file without holding all of it in memory.
type PiecewiseDir interface {
	// OpenReader opens a file for reading. Its content stays readable when another file takes its name.
	OpenReader(name string) (r io.ReadCloser, size int64, err error)
}

// OpenReader implements [PiecewiseDir].
func (d OSDir) OpenReader(name string) (io.ReadCloser, int64, error) {
	if runtime.GOOS == "windows" {
		return readWhole(d, name) // Windows cannot replace a file that is open.
	}
	file, err := os.Open(d.Path(name))
	if err != nil {
		return nil, 0, err
	}
	return withSize(file)
}

func withSize(file *os.File) (io.ReadCloser, int64, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	return file, info.Size(), nil
}

func openReader(dir Dir, name string) (io.ReadCloser, int64, error) {
	if d, ok := dir.(PiecewiseDir); ok {
		return d.OpenReader(name)
	}
	return readWhole(dir, name)
}

func readWhole(dir Dir, name string) (io.ReadCloser, int64, error) {
	data, err := dir.ReadFile(name)
	return io.NopCloser(bytes.NewReader(data)), int64(len(data)), err
}

// SnapshotReader reads a snapshot one record at a time.
type SnapshotReader struct {
	path  string
	file  io.ReadCloser
	epoch epoch
	// left counts the bytes of the file that are not read yet.
	left int64
	buf  []byte
}

// OpenSnapshot opens the last committed snapshot. The journal may be in use. Close the reader.
func OpenSnapshot(dir Dir) (_ *SnapshotReader, err error) {
	r := &SnapshotReader{path: dir.Path(snapshotFile)}
	if r.file, r.left, err = openReader(dir, snapshotFile); errors.Is(err, fs.ErrNotExist) {
		return nil, r.damaged(err)
	} else if err != nil {
		return nil, err
	}
	if err := r.readHeader(); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

func (r *SnapshotReader) readHeader() (err error) {
	if err := r.read(int64(len(magic)) + 8); err != nil {
		return err
	}
	// A header alone lacks the seal, which is the only error of a valid one.
	if r.epoch, _, err = parseSnapshot(r.buf); !errors.Is(err, ErrChecksum) {
		return r.damaged(err)
	}
	return nil
}

// Next returns the next payload, which is valid until the next call. It returns [io.EOF] at the seal.
func (r *SnapshotReader) Next() ([]byte, error) {
	r.buf = r.buf[:0]
	if err := r.read(headerSize); err != nil {
		return nil, err
	}
	if err := r.read(int64(binary.LittleEndian.Uint32(r.buf[4:]))); err != nil {
		return nil, err
	}
	switch payload, ok := r.epoch.payloadAt(r.buf); {
	case !ok:
		return nil, r.damaged(ErrChecksum)
	case len(payload) == 0:
		return nil, io.EOF
	default:
		return payload, nil
	}
}

// PayloadBytes returns the size of the remaining payloads, given how many there are.
func (r *SnapshotReader) PayloadBytes(records int) int64 {
	return r.left - int64(records+1)*headerSize
}

// read appends n bytes of the file to buf.
func (r *SnapshotReader) read(n int64) error {
	if n > r.left {
		return r.damaged(io.ErrUnexpectedEOF)
	}
	start := len(r.buf)
	r.buf, r.left = slices.Grow(r.buf, int(n))[:start+int(n)], r.left-n
	_, err := io.ReadFull(r.file, r.buf[start:])
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return r.damaged(io.ErrUnexpectedEOF)
	}
	return err
}

func (r *SnapshotReader) damaged(cause error) error {
	return fmt.Errorf("%s: %w: %w", r.path, ErrDamaged, cause)
}

// Close closes the file.
func (r *SnapshotReader) Close() {
	_ = r.file.Close() // It was only read.
}
