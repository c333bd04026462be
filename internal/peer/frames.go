package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// MaxFrame is the largest payload of a frame, in bytes. The smallest is one byte.
const MaxFrame = 4 << 20

const (
	// headerSize is the size of a frame's length prefix.
	headerSize = 4
	// maxKeptBuffer bounds reused buffers, so that one snapshot does not pin its memory.
	maxKeptBuffer = 1 << 20
)

var errFrameSize = errors.New("malformed frame")

// AppendFrame appends payload to buf as one frame. The receiver closes the link if the payload is
// empty or longer than MaxFrame.
func AppendFrame(buf, payload []byte) []byte {
	buf = binary.BigEndian.AppendUint32(buf, uint32(len(payload)))
	return append(buf, payload...)
}

// BeginFrame appends a placeholder for a frame's length. Append the payload, then call EndFrame.
func BeginFrame(buf []byte) []byte { return append(buf, 0, 0, 0, 0) }

// EndFrame fills in a frame's length. start is the length that buf had before BeginFrame.
func EndFrame(buf []byte, start int) []byte {
	binary.BigEndian.PutUint32(buf[start:], uint32(len(buf)-start-headerSize))
	return buf
}

// frameReader buffers a link's input and splits it into frames.
type frameReader struct {
	buf        []byte
	begin, end int // buf[begin:end] is not consumed yet
}

// next returns the next payload, valid until the next read, or nil if the frame is incomplete.
func (r *frameReader) next() ([]byte, error) {
	size, err := r.size()
	if size == 0 || err != nil || r.end-r.begin < headerSize+size {
		return nil, err
	}
	frame := r.buf[r.begin+headerSize:][:size]
	r.begin += headerSize + size
	return frame, nil
}

// size returns the length of the next payload, or 0 if its header is incomplete.
func (r *frameReader) size() (int, error) {
	if r.end-r.begin < headerSize {
		return 0, nil
	}
	size := binary.BigEndian.Uint32(r.buf[r.begin:])
	if size == 0 || size > MaxFrame {
		return 0, fmt.Errorf("%w: %d bytes", errFrameSize, size)
	}
	return int(size), nil
}

// read reads once. Call it after next has returned nil. It returns io.EOF only between frames.
func (r *frameReader) read(read func(p []byte) (int, error)) error {
	r.prepare()
	n, err := read(r.buf[r.end:])
	r.end += n
	switch {
	case n > 0:
		return nil // The next read repeats any error.
	case errors.Is(err, io.EOF) && r.end > r.begin:
		return io.ErrUnexpectedEOF
	}
	return err
}

// prepare sizes the buffer for the current frame, and moves unconsumed input to its start.
func (r *frameReader) prepare() {
	size, _ := r.size()
	need := max(headerSize+size, readBuffer)
	rest := r.buf[r.begin:r.end]
	switch {
	case len(r.buf) < need || len(r.buf) > maxKeptBuffer && need <= maxKeptBuffer:
		r.buf = make([]byte, need)
	case r.begin == 0:
		return
	}
	r.begin, r.end = 0, copy(r.buf, rest)
}
