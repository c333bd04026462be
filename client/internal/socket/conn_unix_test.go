//go:build unix

package socket

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// connect returns the two ends of a TCP connection with small buffers.
func connect(t *testing.T) (ours, theirs *net.TCPConn) {
	t.Helper()
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(t, err)
	defer listener.Close()
	ours, err = net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr))
	check(t, err)
	theirs, err = listener.AcceptTCP()
	check(t, err)
	t.Cleanup(func() { _, _ = ours.Close(), theirs.Close() })
	check(t, ours.SetWriteBuffer(128<<10))
	check(t, theirs.SetReadBuffer(128<<10))
	return ours, theirs
}

func TestOtherTypesAreNotWrapped(t *testing.T) {
	sock, _ := connect(t)
	pipe, _ := net.Pipe()
	for _, c := range []net.Conn{struct{ *net.TCPConn }{sock}, pipe} {
		if got := Wrap(c); got != c {
			t.Errorf("a %T became a %T", c, got)
		}
	}
}

func TestTryWriteStopsAtFullSocketAndWriteContinues(t *testing.T) {
	ours, theirs := connect(t)
	file, err := ours.File()
	check(t, err)
	file.Fd() // makes the socket block
	check(t, file.Close())
	c, data := Wrap(ours), make([]byte, 4<<20)
	_, _ = rand.Read(data)
	rest := data
	for n := 1; n > 0; rest = rest[n:] {
		n, err = c.(TryWriter).TryWrite(rest)
		check(t, err)
	}
	if len(rest) == 0 || len(rest) == len(data) {
		t.Fatalf("%d of %d bytes are left, want a part", len(rest), len(data))
	}
	go func() {
		if n, err := c.Write(rest); n != len(rest) || err != nil {
			t.Errorf("wrote %d of %d bytes: %v", n, len(rest), err)
		}
		_ = c.Close()
	}()
	if got, err := io.ReadAll(Wrap(theirs)); err != nil || !bytes.Equal(got, data) {
		t.Errorf("read %d bytes and %v, want the %d that were written", len(got), err, len(data))
	}
}

func TestErrorsAreThoseOfPackageNet(t *testing.T) {
	for want, cause := range map[error]func(ours, theirs *net.TCPConn) error{
		io.EOF:                 func(_, theirs *net.TCPConn) error { return theirs.Close() },
		syscall.ECONNRESET:     func(_, theirs *net.TCPConn) error { return errors.Join(theirs.SetLinger(0), theirs.Close()) },
		net.ErrClosed:          func(ours, _ *net.TCPConn) error { return ours.Close() },
		os.ErrDeadlineExceeded: func(ours, _ *net.TCPConn) error { return ours.SetDeadline(time.Now()) },
	} {
		ours, theirs := connect(t)
		c := Wrap(ours)
		check(t, cause(ours, theirs))
		n, err := c.Read(make([]byte, 1))
		if opErr, ok := err.(*net.OpError); n != 0 || !errors.Is(err, want) || err != io.EOF && (!ok || opErr.Op != "read") {
			t.Errorf("read %d bytes and %v, want %v", n, err, want)
		}
		if _, err := c.(TryWriter).TryWrite([]byte("x")); want != io.EOF && err == nil {
			t.Errorf("a write succeeded after %v", want)
		}
	}
}

func TestReadsAndWritesDoNotAllocate(t *testing.T) {
	ours, theirs := connect(t)
	from, to, data := Wrap(ours), Wrap(theirs), make([]byte, 1)
	allocs := testing.AllocsPerRun(200, func() {
		_, err := from.(TryWriter).TryWrite(data)
		check(t, err)
		_, err = to.Read(data)
		check(t, err)
	})
	if allocs != 0 {
		t.Errorf("got %v allocations for each write and read, want 0", allocs)
	}
}
