package eventloop_test

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/eventloop"
)

// socketPair is a Socket, the connection that it wraps, and the other end.
type socketPair struct {
	*eventloop.Socket
	here, there net.Conn
}

func newSocketPair(t *testing.T) socketPair {
	t.Helper()
	here, there, err := connect("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = there.SetDeadline(time.Now().Add(patience))
	s := socketPair{eventloop.NewSocket(here), here, there}
	t.Cleanup(func() {
		s.Release()
		_, _ = here.Close(), there.Close()
	})
	return s
}

// withAndWithoutLoop runs a test on an attached socket and on one that is not attached.
func withAndWithoutLoop(t *testing.T, test func(t *testing.T, s socketPair)) {
	t.Parallel()
	t.Run("goroutine", func(t *testing.T) { test(t, newSocketPair(t)) })
	t.Run("loop", func(t *testing.T) {
		pair(t) // Skips the test if there are no event loops.
		s := newSocketPair(t)
		s.Attach()
		if s.here.Close() == nil {
			t.Fatal("Attach did not move the connection")
		}
		test(t, s)
	})
}

// serveAll returns the input up to the first error.
func (s socketPair) serveAll() (input []byte, err error) {
	buf := make([]byte, 4)
	for err == nil {
		err = os.ErrDeadlineExceeded // An interrupted Serve may not call read.
		s.Serve(func() bool {
			var n int
			n, err = s.Receive(buf)
			input = append(input, buf[:n]...)
			return err == nil
		})
	}
	return input, err
}

func (s socketPair) expectInterrupted(t *testing.T) {
	t.Helper()
	write(t, s.there, "x")
	if _, err := s.Read(make([]byte, 1)); !os.IsTimeout(err) {
		t.Errorf("Read returned %v, want a timeout", err)
	}
	if _, err := s.Write([]byte("x")); !os.IsTimeout(err) {
		t.Errorf("Write returned %v, want a timeout", err)
	}
	if s.CanTryWrite() && s.TryWrite([]byte("x")) != 0 {
		t.Error("TryWrite wrote to an interrupted socket")
	}
}

func TestSocketReadsAfterCloseWrite(t *testing.T) {
	withAndWithoutLoop(t, func(t *testing.T, s socketPair) {
		s.Prioritize()
		if _, err := s.Write([]byte("output")); err != nil {
			t.Fatal(err)
		}
		if err := s.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(s.there); string(got) != "output" || err != nil {
			t.Errorf("the other end got %q, %v; want output", got, err)
		}
		write(t, s.there, "input")
		_ = s.there.Close()
		if got, err := s.serveAll(); string(got) != "input" || err != io.EOF {
			t.Errorf("got %q, %v; want input, EOF", got, err)
		}
	})
}

func TestSocketInterruptReadsLastsUntilSetDeadline(t *testing.T) {
	withAndWithoutLoop(t, func(t *testing.T, s socketPair) {
		go s.InterruptReads()
		if _, err := s.serveAll(); !os.IsTimeout(err) {
			t.Errorf("Serve ended with %v, want a timeout", err)
		}
		if _, err := s.Write([]byte("x")); err != nil {
			t.Errorf("Write after InterruptReads: %v", err)
		}
		s.SetDeadline(time.Now().Add(patience))
		write(t, s.there, "x")
		if _, err := s.Read(make([]byte, 1)); err != nil {
			t.Errorf("Read after SetDeadline: %v", err)
		}
	})
}

func TestSocketInterruptIsPermanent(t *testing.T) {
	withAndWithoutLoop(t, func(t *testing.T, s socketPair) {
		s.Interrupt()
		s.InterruptReads()
		s.SetDeadline(time.Time{})
		s.SetWriteDeadline(time.Time{})
		s.expectInterrupted(t)
	})
}

func TestSocketInterruptSurvivesAttach(t *testing.T) {
	t.Parallel()
	s := newSocketPair(t)
	s.Interrupt()
	s.Attach()
	s.expectInterrupted(t)
}

func TestReleasedSocketLeavesConnectionAlone(t *testing.T) {
	t.Parallel()
	s := newSocketPair(t)
	s.Release()
	s.Interrupt()
	s.SetDeadline(time.Unix(1, 0))
	write(t, s.here, "still usable")
}

func TestSocketTryWriteStopsAtFullSocket(t *testing.T) {
	withAndWithoutLoop(t, func(t *testing.T, s socketPair) {
		if !s.CanTryWrite() {
			t.Skip("this system has no non-blocking writes")
		}
		var sent []byte
		part := bytes.Repeat([]byte("0123456789"), 1000)
		for n := s.TryWrite(part); n > 0; n = s.TryWrite(part) {
			sent = append(sent, part[:n]...)
		}
		got := make([]byte, len(sent))
		if _, err := io.ReadFull(s.there, got); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("the bytes received differ from the bytes written (%v)", err)
		}
		if n := s.TryWrite([]byte("more")); n != 4 {
			t.Errorf("TryWrite to a drained socket = %d, want 4", n)
		}
		s.Release()
		_ = s.here.Close()
		if n := s.TryWrite([]byte("late")); n != 0 {
			t.Errorf("TryWrite to a closed socket = %d, want 0", n)
		}
		if got, err := io.ReadAll(s.there); string(got) != "more" || err != nil {
			t.Errorf("the other end got %q, %v; want more, then EOF", got, err)
		}
	})
}

func TestWrappedConnectionCannotTryWrite(t *testing.T) {
	t.Parallel()
	pipe, _ := net.Pipe()
	overTLS := tls.Client(newSocketPair(t).here, &tls.Config{ServerName: "x"})
	for name, conn := range map[string]net.Conn{"pipe": pipe, "TLS": overTLS} {
		s := eventloop.NewSocket(conn)
		if s.Attach(); s.CanTryWrite() {
			t.Errorf("%s: CanTryWrite() = true, want false", name)
		}
	}
}

// readAheadConn claims to have read n bytes ahead.
type readAheadConn struct {
	net.Conn
	n int
}

func (c *readAheadConn) Buffered() int { return c.n }

func TestSocketAttachesOnceAfterBufferedInput(t *testing.T) {
	t.Parallel()
	conn := &readAheadConn{n: 1}
	s := eventloop.NewSocket(conn)
	if s.ShouldAttach() {
		t.Error("ShouldAttach() = true with buffered input")
	}
	if conn.n = 0; !s.ShouldAttach() {
		t.Error("ShouldAttach() = false without buffered input")
	}
	if s.Attach(); s.ShouldAttach() {
		t.Error("ShouldAttach() = true after Attach")
	}
}
