package eventloop

import (
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"
)

// tlsConn is a Conn that runs TLS over an fdConn. Package tls never blocks here: its reads fail
// with wouldBlockError, and its writes are buffered when the socket is full.
//
// Reliance: crypto/tls resumes a read after a temporary error, and leaves write deadlines to its socket. It
// has no calls that do not block. See TestTLSEcho and TestTLSCloseNotifyPassesFullSocket.
type tlsConn struct {
	*fdConn
	tls *tls.Conn

	// The reader owns these fields.
	buf       *[readAhead]byte
	ahead     []byte // the part of buf that TLS has not consumed yet
	readQuota int    // size of this turn's one read from the socket; 0 after that read
	drained   bool   // no input is buffered, except for a partial record
	readErr   error  // held back while the data before it is returned

	// The writer owns these fields.
	encrypted int   // leading bytes of the next write that are already in unsent records
	writeErr  error // permanent, because a record may be incomplete

	// Reads can write too, when TLS answers a key update.
	unsentMu sync.Mutex
	unsent   []byte // output of TLS that the socket has not accepted yet
	records  int    // records that TLS has written since the last complete flush
}

const (
	// maxRecord is the largest payload of a TLS record.
	maxRecord = 16 << 10
	readAhead = maxRecord
	// recordOverhead is how many bytes a turn reads beyond the size of the caller's buffer. Without
	// a bound, a client that sends many empty records would delay the others.
	recordOverhead = 512
	// maxUnflushedRecords bounds the key updates of a client that sends no requests or does not
	// read. A key update costs more than most requests.
	maxUnflushedRecords = 32
)

// readAheads pools the read buffers, so that an idle connection holds none.
var readAheads = sync.Pool{New: func() any { return new([readAhead]byte) }}

var (
	errKeyUpdates      = errors.New("too many TLS key updates")
	errWriteNotResumed = errors.New("write does not resume the previous partial write")
)

// wouldBlockError tells TLS that there is no input. It poses as a timeout, after which TLS can
// resume the read.
type wouldBlockError struct{}

func (wouldBlockError) Error() string   { return "read would block" }
func (wouldBlockError) Timeout() bool   { return true }
func (wouldBlockError) Temporary() bool { return true }

// moveTLS implements Move for a TLS connection.
func moveTLS(above *tls.Conn, below *net.Conn) Conn {
	moved := moveSocket(withoutDetector(*below))
	if moved == nil {
		return nil
	}
	s := &tlsConn{fdConn: moved, tls: above}
	*below = rawConn{s}
	return s
}

// withoutDetector returns the socket that [DetectTruncation] may have wrapped.
func withoutDetector(below net.Conn) net.Conn {
	if detector, ok := below.(truncationDetector); ok {
		return detector.Conn
	}
	return below
}

func (s *tlsConn) Serve(ready func() (more bool)) {
	// epoll does not report input that TLS has already buffered.
	drain := func() (more bool) {
		for more = ready(); more && !s.drained; {
			more = ready()
		}
		return more
	}
	l := s.loop.Load()
	s.readyMu.Lock()
	s.caller = l
	more := s.drained || drain()
	s.readyMu.Unlock()
	l.flushDeferred(new(runner)) // The loop's own runner may be blocked in epoll.
	if more {
		s.fdConn.Serve(drain)
	}
}

// TryRead reads all available records that fit in p, so that their requests are answered together.
func (s *tlsConn) TryRead(p []byte) (n int, err error) {
	if s.readErr != nil {
		return 0, s.readErr
	}
	if s.drained {
		s.readQuota = min(len(p)+recordOverhead, readAhead)
	}
	for n < len(p) && err == nil {
		var more int
		more, err = s.tls.Read(p[n:])
		n += more
	}
	s.drained = errors.Is(err, wouldBlockError{})
	switch {
	case s.drained:
		err = nil
	case n > 0:
		s.readErr, err = err, nil
	}
	return n, err
}

func (s *tlsConn) Read(p []byte) (n int, err error) { return s.blockingRead(s.TryRead, p) }

func (s *tlsConn) TryWrite(p []byte) (n int) {
	n, _ = s.write(p)
	return n
}

func (s *tlsConn) Write(p []byte) (n int, err error) {
	if n, err = s.blockingWrite(s.write, p); err != nil {
		s.writeErr = err
	}
	return n, err
}

// write writes without blocking. If the socket fills up, the bytes of the last record are not
// reported as written. The caller passes them again, and write skips them.
func (s *tlsConn) write(p []byte) (n int, err error) {
	if s.writeErr != nil {
		return 0, s.writeErr
	}
	for {
		if err := s.flush(); err != nil {
			return n, err
		}
		if s.encrypted > len(p)-n {
			s.writeErr = errWriteNotResumed
			return n, s.writeErr
		}
		n += s.encrypted
		s.encrypted = 0
		if n == len(p) {
			return n, nil
		}
		if s.encrypted, err = s.tls.Write(p[n:min(len(p), n+maxRecord)]); err != nil {
			s.writeErr = err
			return n, err
		}
	}
}

// flush writes the unsent records without blocking.
func (s *tlsConn) flush() error {
	s.unsentMu.Lock()
	defer s.unsentMu.Unlock()
	for len(s.unsent) > 0 {
		n, err := s.fdConn.write(s.unsent)
		if err != nil {
			return err
		}
		s.unsent = s.unsent[n:]
	}
	s.unsent, s.records = nil, 0
	return nil
}

// CloseWrite sends close_notify and blocks until it is written.
func (s *tlsConn) CloseWrite() error {
	if err := s.tls.CloseWrite(); err != nil {
		return err
	}
	_, err := s.blockingWrite(func([]byte) (int, error) { return 0, s.flush() }, nil)
	return err
}

// rawConn is the socket that package tls sees under a tlsConn.
type rawConn struct{ *tlsConn }

func (b rawConn) Read(p []byte) (n int, err error) {
	if len(b.ahead) == 0 {
		if err := b.fill(); err != nil {
			return 0, err
		}
	}
	n = copy(p, b.ahead)
	if b.ahead = b.ahead[n:]; len(b.ahead) == 0 {
		readAheads.Put(b.buf)
		b.buf = nil
	}
	return n, nil
}

// fill reads from the socket, at most once per turn.
func (b rawConn) fill() error {
	if b.readQuota == 0 {
		return wouldBlockError{}
	}
	buf := readAheads.Get().(*[readAhead]byte)
	n, err := b.fdConn.TryRead(buf[:b.readQuota])
	b.readQuota = 0
	if n == 0 {
		readAheads.Put(buf)
		if err == nil {
			err = wouldBlockError{}
		}
		return eofToTruncated(err)
	}
	b.buf, b.ahead = buf, buf[:n]
	return nil
}

func (b rawConn) Write(p []byte) (n int, err error) {
	b.unsentMu.Lock()
	defer b.unsentMu.Unlock()
	if b.records++; b.records > maxUnflushedRecords {
		return 0, errKeyUpdates
	}
	if len(b.unsent) == 0 {
		n, _ = b.fdConn.write(p) // The next flush reports any error.
	}
	b.unsent = append(b.unsent, p[n:]...)
	return len(p), nil
}

// SetWriteDeadline does nothing. TLS expires the deadline after close_notify, which would drop the
// unsent replies.
func (rawConn) SetWriteDeadline(time.Time) error { return nil }
