package relay

import (
	"errors"
	"os"
	"sync"
	"time"

	"github.com/caddylock/caddylock/replication/internal/session"
)

// stream is one client connection on a relay. It reads from a pipe, and writes frames.
type stream struct {
	*session.PipeEnd
	// feed is the other end of the pipe.
	feed *session.PipeEnd
	mux  *mux
	id   uint64

	onClose   func()
	closeOnce sync.Once
}

// Write returns [io.ErrClosedPipe] once the relay has ended.
func (s *stream) Write(data []byte) (int, error) {
	if _, err := s.PipeEnd.Write(nil); err != nil { // The pipe knows of a close and the deadline.
		return 0, err
	}
	if err := s.mux.send(frameData, s.id, data); err != nil {
		return 0, err
	}
	return len(data), nil
}

// CloseWrite ends the output.
func (s *stream) CloseWrite() error {
	_ = s.PipeEnd.CloseWrite()
	return s.mux.send(frameEnd, s.id, nil)
}

// Close ends the output and discards the input.
func (s *stream) Close() error {
	s.closeOnce.Do(func() {
		_ = s.PipeEnd.Close()
		_ = s.mux.send(frameEnd, s.id, nil)
		s.mux.remove(s.id)
		s.onClose()
	})
	return nil
}

// deliver passes a frame's payload to the reader. If that fails, the reader gets an error instead of
// a part of the payload.
func (s *stream) deliver(payload []byte) {
	_ = s.feed.SetWriteDeadline(time.Now().Add(stallTimeout))
	if n, err := s.feed.Write(payload); errors.Is(err, os.ErrDeadlineExceeded) || err != nil && n > 0 {
		_ = s.Close()
	}
}
