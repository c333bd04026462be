package eventloop_test

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/nettest"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/test/ports"
	"github.com/caddylock/caddylock/test/watchdog"
)

// patience bounds the wait for an event that must happen.
const patience = 30 * time.Second

// connect returns both ends of a connection.
func connect(network, addr string) (here, there net.Conn, err error) {
	listener, err := net.Listen(network, addr)
	if err != nil {
		return nil, nil, err
	}
	defer listener.Close()
	if here, err = net.Dial(network, listener.Addr().String()); err != nil {
		return nil, nil, err
	}
	there, err = listener.Accept()
	return here, there, err
}

// move moves a connection to an event loop, or skips the test.
func move(t *testing.T, here net.Conn) eventloop.Conn {
	t.Helper()
	moved := eventloop.Move(here)
	if moved == nil {
		_ = here.Close()
		t.Skip("event loops need Linux and at least two cores")
	}
	t.Cleanup(func() { _ = moved.Close() })
	return moved
}

// pair returns both ends of a connection. The first is in an event loop.
func pair(t *testing.T) (here eventloop.Conn, there net.Conn) {
	t.Helper()
	watchdog.Watch(t)
	conn, there, err := connect("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = there.Close() })
	_ = there.SetDeadline(time.Now().Add(patience))
	return move(t, conn), there
}

func write(t *testing.T, conn net.Conn, text string) {
	t.Helper()
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
}

func TestConnImplementsNetConn(t *testing.T) {
	t.Parallel()
	pair(t) // Without event loops this skips the test, which a subtest of nettest cannot do.
	for network, addr := range map[string]string{
		"tcp": "127.0.0.1:0", "unix": filepath.Join(ports.SocketDir(t), "socket"),
	} {
		t.Run(network, func(t *testing.T) {
			nettest.TestConn(t, func() (c1, c2 net.Conn, stop func(), err error) {
				here, there, err := connect(network, addr)
				if err != nil {
					return nil, nil, nil, err
				}
				moved := move(t, here)
				return moved, there, func() { _, _ = moved.Close(), there.Close() }, nil
			})
		})
	}
}

// A client may send a request and close at once.
func TestEOFFollowsData(t *testing.T) {
	t.Parallel()
	here, there := pair(t)
	write(t, there, "last words")
	_ = there.Close()
	var got []byte
	var end error
	here.Serve(func() (more bool) {
		buf := make([]byte, 4)
		n, err := here.TryRead(buf)
		got, end = append(got, buf[:n]...), err
		return err == nil
	})
	if string(got) != "last words" || end != io.EOF {
		t.Errorf("got %q and %v, want the data and then EOF", got, end)
	}
}

// A reader may alternate between Serve and blocking reads.
func TestServeReturnsWhenCallbackDeclines(t *testing.T) {
	t.Parallel()
	here, there := pair(t)
	_ = here.SetDeadline(time.Now().Add(patience))
	for range 100 {
		write(t, there, "ab")
		buf := make([]byte, 1)
		here.Serve(func() (more bool) {
			n, err := here.TryRead(buf)
			return n == 0 && err == nil
		})
		if string(buf) != "a" {
			t.Fatalf("Serve read %q, want a", buf)
		}
		if _, err := io.ReadFull(here, buf); err != nil || string(buf) != "b" {
			t.Fatalf("Read after Serve got %q, %v; want b", buf, err)
		}
	}
	if n, err := here.TryRead(make([]byte, 1)); n != 0 || err != nil {
		t.Errorf("TryRead without input = %d, %v; want 0, nil", n, err)
	}
}

func TestDeadlineEndsServe(t *testing.T) {
	t.Parallel()
	here, there := pair(t)
	for _, at := range []time.Time{time.Now().Add(time.Millisecond), time.Unix(1, 0)} {
		_ = here.SetReadDeadline(at)
		here.Serve(func() (more bool) { return true })
	}
	_ = here.SetReadDeadline(time.Now().Add(patience))
	calls := make(chan struct{}, 1)
	served := make(chan struct{})
	go func() {
		defer close(served)
		here.Serve(func() (more bool) {
			_, _ = here.TryRead(make([]byte, 1))
			calls <- struct{}{}
			return true
		})
	}()
	write(t, there, "x")
	<-calls
	_ = here.SetReadDeadline(time.Unix(1, 0)) // while Serve runs
	<-served
	if _, err := here.Read(make([]byte, 1)); !os.IsTimeout(err) {
		t.Errorf("Read after the deadline returned %v, want a timeout", err)
	}
}

// After Serve returns, its caller may use the callback's state without a lock.
func TestNoCallbackAfterServeReturns(t *testing.T) {
	t.Parallel()
	here, there := pair(t)
	var calls atomic.Int64
	for range 200 {
		write(t, there, "x")
		_ = here.SetReadDeadline(time.Now().Add(50 * time.Microsecond))
		here.Serve(func() (more bool) {
			calls.Add(1)
			return true // The input stays unread, so the loop calls again at once.
		})
		after := calls.Load()
		_ = here.SetReadDeadline(time.Time{})
		if _, err := io.ReadFull(here, make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		if more := calls.Load() - after; more != 0 {
			t.Fatalf("got %d calls after Serve returned, want 0", more)
		}
	}
}

// A callback that blocks delays other sockets only briefly. Its own socket resumes afterwards.
func TestSlowCallbackDoesNotBlockOthers(t *testing.T) {
	t.Parallel()
	type end struct {
		here  eventloop.Conn
		there net.Conn
	}
	var ends []end
	// There are fewer loops than sockets, so some sockets share a loop.
	for range runtime.GOMAXPROCS(0) {
		here, there := pair(t)
		ends = append(ends, end{here, there})
	}
	free := make(chan struct{})
	var served sync.WaitGroup
	for i, e := range ends {
		served.Go(func() {
			e.here.Serve(func() (more bool) {
				buf := make([]byte, 1)
				n, err := e.here.TryRead(buf)
				if string(buf) == "w" {
					<-free
				}
				_ = e.here.TryWrite(buf[:n])
				return err == nil
			})
		})
		if i < len(ends)-1 {
			write(t, e.there, "w")
		}
	}
	last := ends[len(ends)-1]
	ask := func(e end, text, want string) {
		t.Helper()
		write(t, e.there, text)
		got := make([]byte, len(want))
		if _, err := io.ReadFull(e.there, got); err != nil || string(got) != want {
			t.Fatalf("reply to %q: got %q, %v; want %q", text, got, err, want)
		}
	}
	ask(last, "x", "x")
	write(t, ends[0].there, "yz") // arrives while the callback blocks
	ask(last, "x", "x")
	close(free)
	ask(ends[0], "a", "wyza")
	for _, e := range ends {
		_ = e.there.Close()
	}
	served.Wait()
}

func TestConnTryWriteStopsAtFullSocket(t *testing.T) {
	t.Parallel()
	here, there := pair(t)
	part := bytes.Repeat([]byte("0123456789"), 1000)
	sent := 0
	for n := len(part); n == len(part); sent += n {
		n = here.TryWrite(part)
	}
	if n := here.TryWrite(part); n != 0 {
		t.Errorf("%d bytes were written to a full socket", n)
	}
	if n, err := io.CopyN(io.Discard, there, int64(sent)); err != nil {
		t.Fatalf("received %d bytes, want %d: %v", n, sent, err)
	}
	_ = here.SetWriteDeadline(time.Unix(1, 0))
	if n := here.TryWrite(part); n != 0 {
		t.Errorf("%d bytes were written after the deadline", n)
	}
}

func TestMoveRejectsNonSockets(t *testing.T) {
	t.Parallel()
	pipe, end := net.Pipe()
	defer pipe.Close()
	defer end.Close()
	here, there, err := connect("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	defer there.Close()
	for name, conn := range map[string]net.Conn{"a pipe": pipe, "TLS": tls.Client(here, &tls.Config{ServerName: "x"})} {
		if eventloop.Move(conn) != nil {
			t.Errorf("Move accepted %s", name)
		}
	}
	write(t, here, "still open")
	closed, far, err := connect("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	_ = closed.Close()
	if eventloop.Move(closed) != nil {
		t.Error("Move accepted a closed connection")
	}
}

func TestConcurrentClosesEndServeAndWrite(t *testing.T) {
	t.Parallel()
	here, there := pair(t)
	var running sync.WaitGroup
	defer running.Wait()
	defer func() { _ = here.Close() }()
	served := make(chan struct{})
	running.Go(func() {
		here.Serve(func() (more bool) {
			if n, _ := here.TryRead(make([]byte, 1)); n > 0 {
				close(served)
			}
			return true
		})
	})
	write(t, there, "x")
	<-served
	part := make([]byte, 1<<16)
	for here.TryWrite(part) > 0 {
	}
	running.Go(func() {
		var err error
		for err == nil {
			_, err = here.Write(part)
		}
		if !errors.Is(err, net.ErrClosed) {
			t.Errorf("Write returned %v, want net.ErrClosed", err)
		}
	})
	results := make(chan error)
	for range 2 {
		running.Go(func() { results <- here.Close() })
	}
	if a, b := <-results, <-results; a != nil && b != nil || !errors.Is(errors.Join(a, b), net.ErrClosed) {
		t.Errorf("Close returned %v and %v, want nil and net.ErrClosed", a, b)
	}
}

func TestFailedTLSHandshakeClosesConnection(t *testing.T) {
	t.Parallel()
	here, there, err := connect("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	write(t, there, "this server does not speak TLS\n")
	if _, err := eventloop.Secure(t.Context(), here, here.RemoteAddr().String(), &tls.Config{}); err == nil {
		t.Error("the handshake succeeded")
	}
	if here.Close() == nil {
		t.Error("the connection was still open")
	}
}
