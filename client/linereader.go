package client

import (
	"bytes"
	"errors"
	"io"
	"net"

	"github.com/caddylock/caddylock/lockcore/wire"
)

var errLongLine = errors.New("the server sent a line longer than the protocol's 4096 bytes")

// lineReader splits the bytes of a connection into lines.
type lineReader struct {
	from       net.Conn
	buf        []byte
	start, end int
}

func newLineReader(from net.Conn) lineReader {
	return lineReader{from: from, buf: make([]byte, 8*wire.MaxLine)}
}

// next returns the next complete line in the buffer, without its LF. The line is valid until the
// next fill.
func (l *lineReader) next() (line []byte, ok bool) {
	i := bytes.IndexByte(l.buf[l.start:l.end], '\n')
	if i < 0 {
		return nil, false
	}
	line = l.buf[l.start : l.start+i]
	l.start += i + 1
	return line, true
}

// fill waits for more bytes.
func (l *lineReader) fill() error {
	l.end = copy(l.buf, l.buf[l.start:l.end])
	l.start = 0
	if l.end >= wire.MaxLine {
		return errLongLine
	}
	n, err := l.from.Read(l.buf[l.end:])
	l.end += n
	switch {
	case n > 0:
		return nil
	case errors.Is(err, io.EOF):
		return errServerClosed
	default:
		return err
	}
}

var errServerClosed = errors.New("the server closed the connection")
