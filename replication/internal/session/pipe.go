package session

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
)

const (
	// PipeBytes is how much unread data each direction of a pipe holds. A Unix socket holds about
	// as much.
	PipeBytes = 256 << 10
	// maxIdlePipeBytes is the largest buffer that an empty pipe keeps.
	maxIdlePipeBytes = 16 << 10
)

// PipeEnd is one end of a connection in memory. Unlike a [net.Pipe] it has buffers, so both ends
// may write before they read, and it can be half closed. It has no goroutine.
type PipeEnd struct {
	in, out       *pipeBuffer
	local, remote net.Addr
}

// NewPipe returns two connected ends with the given addresses.
func NewPipe(clientAddr, serverAddr net.Addr) (client, server *PipeEnd) {
	up, down := newPipeBuffer(), newPipeBuffer()
	return &PipeEnd{down, up, clientAddr, serverAddr}, &PipeEnd{up, down, serverAddr, clientAddr}
}

// HalfCloser is a connection whose output can end before its input.
type HalfCloser interface {
	net.Conn
	CloseWrite() error
}

// ClientAddr converts the address of a front end's client. An invalid one appears as "memory".
func ClientAddr(addr netip.AddrPort) net.Addr {
	if !addr.IsValid() {
		return MemoryAddr{}
	}
	// A zone can be any text, and the address is stored with each lock.
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(addr.Addr().WithZone(""), addr.Port()))
}

// MemoryAddr is the address of an end that has no other.
type MemoryAddr struct{}

func (MemoryAddr) Network() string { return "memory" }
func (MemoryAddr) String() string  { return "memory" }

// Read returns [io.EOF] once the other end has closed and all its data has been read.
func (p *PipeEnd) Read(data []byte) (int, error) { return p.in.read(data) }

// Write blocks while the buffer is full. It returns [io.ErrClosedPipe] if the other end has closed.
func (p *PipeEnd) Write(data []byte) (int, error) { return p.out.write(data) }

// CloseWrite ends the output. The other end can still read what was written, and answer it.
func (p *PipeEnd) CloseWrite() error {
	return p.out.update(func() { p.out.writerClosed = true })
}

// Close ends the output and discards the input. Blocked and later calls of Read and Write return
// [net.ErrClosed].
func (p *PipeEnd) Close() error {
	_ = p.CloseWrite()
	return p.in.update(func() { p.in.readerClosed, p.in.data = true, bytes.Buffer{} })
}

// LocalAddr implements [net.Conn].
func (p *PipeEnd) LocalAddr() net.Addr { return p.local }

// RemoteAddr implements [net.Conn].
func (p *PipeEnd) RemoteAddr() net.Addr { return p.remote }

// SetDeadline implements [net.Conn].
func (p *PipeEnd) SetDeadline(t time.Time) error {
	_ = p.SetReadDeadline(t)
	return p.SetWriteDeadline(t)
}

// SetReadDeadline implements [net.Conn].
func (p *PipeEnd) SetReadDeadline(t time.Time) error {
	return p.in.update(func() { p.in.readDeadline = t })
}

// SetWriteDeadline implements [net.Conn].
func (p *PipeEnd) SetWriteDeadline(t time.Time) error {
	return p.out.update(func() { p.out.writeDeadline = t })
}

// pipeBuffer is one direction of a pipe.
type pipeBuffer struct {
	mu      sync.Mutex
	changed sync.Cond
	data    bytes.Buffer
	// midWrite reports whether a write has been split. Others wait for its end, so that their data
	// does not land inside it.
	midWrite                    bool
	readerClosed, writerClosed  bool
	readDeadline, writeDeadline time.Time
}

func newPipeBuffer() *pipeBuffer {
	b := new(pipeBuffer)
	b.changed.L = &b.mu
	return b
}

func (b *pipeBuffer) read(data []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for {
		switch {
		case b.readerClosed:
			return 0, net.ErrClosed
		case hasPassed(b.readDeadline):
			return 0, os.ErrDeadlineExceeded
		case b.data.Len() > 0 || len(data) == 0:
			n := copy(data, b.data.Next(len(data)))
			if b.data.Len() == 0 && b.data.Cap() > maxIdlePipeBytes {
				b.data = bytes.Buffer{}
			}
			b.changed.Broadcast()
			return n, nil
		case b.writerClosed:
			return 0, io.EOF
		}
		b.wait(b.readDeadline)
	}
}

func (b *pipeBuffer) write(data []byte) (n int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for {
		switch space := PipeBytes - b.data.Len(); {
		case b.writerClosed:
			err = net.ErrClosed
		case hasPassed(b.writeDeadline):
			err = os.ErrDeadlineExceeded
		case b.readerClosed:
			err = io.ErrClosedPipe
		case space == 0, b.midWrite && n == 0:
			b.wait(b.writeDeadline)
			continue
		default:
			written, _ := b.data.Write(data[n:min(len(data), n+space)])
			n += written
		}
		if n > 0 {
			b.midWrite = err == nil && n < len(data)
			b.changed.Broadcast()
		}
		if err != nil || n == len(data) {
			return n, err
		}
	}
}

// update applies a change and wakes the blocked calls. It never fails.
func (b *pipeBuffer) update(change func()) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
	b.changed.Broadcast()
	return nil
}

// wait blocks until something changes or the deadline passes. The caller holds mu.
func (b *pipeBuffer) wait(deadline time.Time) {
	if !deadline.IsZero() {
		defer time.AfterFunc(time.Until(deadline), func() { _ = b.update(func() {}) }).Stop()
	}
	b.changed.Wait()
}

func hasPassed(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }
