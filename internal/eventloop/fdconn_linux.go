package eventloop

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// fdConn is a Conn on a file descriptor that the runtime does not poll.
type fdConn struct {
	fd            int
	local, remote net.Addr

	// fdMu is read-locked while fd is in use, and write-locked to close it.
	fdMu   sync.RWMutex
	closed bool
	// closing wakes blocked reads and writes when the connection closes.
	closing chan struct{}

	// watchMu guards watched, the set of events that epoll reports, and changes of loop and priority.
	watchMu  sync.Mutex
	watched  uint32
	loop     atomic.Pointer[loop]
	priority atomic.Bool

	// dealtAmong is the number of loops that were in use when the socket got its loop.
	dealtAmong atomic.Int64

	in, out direction
	// readyMu guards ready, the callback of Serve, and is held while it runs.
	readyMu sync.Mutex
	ready   func() (more bool)
	// caller is the loop that runs the callback. The socket may have moved to another one meanwhile.
	caller *loop
}

// direction is the state of either the reading or the writing side.
type direction struct {
	// event is EPOLLIN or EPOLLOUT.
	event uint32
	// mu is held for the whole of a blocking call.
	mu sync.Mutex
	// signaled receives a value when the event may have occurred.
	signaled chan struct{}
	deadline deadline
}

func (d *direction) init(event uint32) {
	d.event = event
	d.signaled = make(chan struct{}, 1)
	d.deadline.set(time.Time{})
}

func (d *direction) signal() {
	select {
	case d.signaled <- struct{}{}:
	default:
	}
}

// Move transfers the socket of conn to an event loop and closes the original descriptor. Deadlines
// are not transferred, and conn must not be in use during the call.
//
// Move returns nil and leaves conn unchanged if there is no loop, or if conn is neither a socket
// nor [Layered].
func Move(conn net.Conn) Conn {
	if layered, ok := conn.(Layered); ok {
		if above, below := layered.Layers(); above != nil {
			return moveTLS(above, below)
		}
	}
	if s := moveSocket(conn); s != nil {
		return s
	}
	return nil
}

func moveSocket(conn net.Conn) *fdConn {
	owner, ok := conn.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := owner.SyscallConn()
	if err != nil {
		return nil
	}
	s := &fdConn{fd: -1, local: conn.LocalAddr(), remote: conn.RemoteAddr(), closing: make(chan struct{})}
	s.in.init(unix.EPOLLIN)
	s.out.init(unix.EPOLLOUT)
	first := loops.start()
	if first == nil {
		return nil
	}
	s.loop.Store(first)
	s.dealtAmong.Store(1)
	err = raw.Control(func(fd uintptr) {
		s.fd, _ = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) // -1 on failure
	})
	if err != nil || s.fd < 0 {
		return nil
	}
	_ = conn.Close() // The duplicate keeps the socket open, and the runtime stops polling it.
	return s
}

func (s *fdConn) LocalAddr() net.Addr  { return s.local }
func (s *fdConn) RemoteAddr() net.Addr { return s.remote }

func (s *fdConn) Serve(ready func() (more bool)) {
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	s.readyMu.Lock()
	s.ready = ready
	s.readyMu.Unlock()
	for s.await(&s.in) == nil && s.serving() {
		// The signal was stale.
	}
	s.readyMu.Lock()
	s.ready = nil
	s.readyMu.Unlock()
}

func (s *fdConn) serving() bool {
	s.readyMu.Lock()
	defer s.readyMu.Unlock()
	return s.ready != nil
}

// await blocks until the socket may be ready in direction d.
func (s *fdConn) await(d *direction) error {
	if err := s.watch(d.event, 0); err != nil {
		return err
	}
	for {
		ctx := d.deadline.current()
		select {
		case <-d.signaled:
			return nil
		case <-s.closing:
			return net.ErrClosed
		case <-ctx.Done():
			if passed(ctx) {
				_ = s.watch(0, d.event)
				return os.ErrDeadlineExceeded
			}
		}
	}
}

func (s *fdConn) Read(p []byte) (n int, err error) { return s.blockingRead(s.TryRead, p) }

// blockingRead retries tryRead until it returns data or an error.
func (s *fdConn) blockingRead(tryRead func(p []byte) (int, error), p []byte) (n int, err error) {
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	for {
		if n, err = tryRead(p); n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
		if err = s.await(&s.in); err != nil {
			return 0, err
		}
	}
}

func (s *fdConn) TryRead(p []byte) (n int, err error) {
	n, err = s.transfer(&s.in, unix.SYS_RECVFROM, p)
	switch {
	case err == unix.EAGAIN:
		return 0, nil
	case err != nil:
		return 0, err
	case n == 0 && len(p) > 0:
		return 0, io.EOF
	}
	return n, nil
}

func (s *fdConn) Write(p []byte) (n int, err error) { return s.blockingWrite(s.write, p) }

// blockingWrite retries write until all of p is written or an error occurs.
func (s *fdConn) blockingWrite(write func(p []byte) (int, error), p []byte) (n int, err error) {
	s.out.mu.Lock()
	defer s.out.mu.Unlock()
	for {
		sent, err := write(p[n:])
		n += sent
		if err == unix.EAGAIN {
			if err = s.await(&s.out); err == nil {
				continue // write may have output buffered even if all of p is consumed.
			}
		}
		if err != nil || n == len(p) {
			return n, err
		}
	}
}

func (s *fdConn) TryWrite(p []byte) (n int) {
	n, _ = s.write(p)
	return n
}

// write writes without blocking. It returns EAGAIN if the socket is full.
func (s *fdConn) write(p []byte) (n int, err error) { return s.transfer(&s.out, unix.SYS_SENDTO, p) }

// transfer makes one call of recvfrom or sendto. Unlike read and write, they skip the kernel's checks for
// files.
//
// Package net has made the socket non-blocking, so the call can bypass the runtime. Otherwise the runtime
// would give the goroutine's core away whenever the kernel runs the woken client first.
//
// Reliance: Package net makes its sockets non-blocking, so a raw system call returns at once. See
// TestConnTryWriteStopsAtFullSocket.
//
//nolint:gosec // the kernel uses p only during the call, and descriptors are small
func (s *fdConn) transfer(d *direction, call uintptr, p []byte) (int, error) {
	if err := s.acquireFD(d); err != nil {
		return 0, err
	}
	defer s.releaseFD()
	for {
		n, _, errno := unix.RawSyscall6(call, uintptr(s.fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), 0, 0, 0)
		if errno == 0 {
			return int(n), nil
		} else if errno != unix.EINTR {
			return 0, errno
		}
	}
}

// acquireFD keeps the descriptor open until releaseFD, if it may be used in direction d.
func (s *fdConn) acquireFD(d *direction) (err error) {
	s.fdMu.RLock()
	switch {
	case s.closed:
		err = net.ErrClosed
	case d.deadline.hasPassed():
		err = os.ErrDeadlineExceeded
	default:
		return nil
	}
	s.fdMu.RUnlock()
	return err
}

func (s *fdConn) releaseFD() { s.fdMu.RUnlock() }

func (s *fdConn) CloseWrite() error {
	s.fdMu.RLock()
	defer s.fdMu.RUnlock()
	if s.closed {
		return net.ErrClosed
	}
	return os.NewSyscallError("shutdown", unix.Shutdown(s.fd, unix.SHUT_WR))
}

func (s *fdConn) Close() error {
	s.fdMu.Lock()
	defer s.fdMu.Unlock()
	if s.closed {
		return net.ErrClosed
	}
	s.closed = true
	close(s.closing)
	_ = s.watch(0, unix.EPOLLIN|unix.EPOLLOUT)
	s.setPriority(false)
	_ = s.SetDeadline(time.Time{}) // stops the timers
	return os.NewSyscallError("close", unix.Close(s.fd))
}

func (s *fdConn) SetDeadline(t time.Time) error {
	_ = s.SetReadDeadline(t)
	return s.SetWriteDeadline(t)
}

func (s *fdConn) SetReadDeadline(t time.Time) error {
	s.in.deadline.set(t)
	return nil
}

func (s *fdConn) SetWriteDeadline(t time.Time) error {
	s.out.deadline.set(t)
	return nil
}
