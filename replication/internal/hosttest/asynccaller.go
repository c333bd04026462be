package hosttest

import (
	"bytes"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/test/nodetest"
)

// AsyncCaller is a lock client that never blocks the test. One goroutine writes and another
// collects replies, so a test in a bubble can assert that a reply has not arrived.
type AsyncCaller struct {
	sock    HalfCloser
	running sync.WaitGroup
	// outgoing is used only by the test's goroutine. It is nil after HangUp.
	outgoing chan<- string

	mu sync.Mutex
	// resumed is signalled when paused is unset.
	resumed *sync.Cond
	paused  bool
	lines   []string
	rest    []byte
	ended   bool
}

// MaxUnsent is the number of writes that an AsyncCaller can queue.
const MaxUnsent = 1 << 10

// ConnectAsync connects an AsyncCaller to the node in memory.
func (h *Host) ConnectAsync() *AsyncCaller {
	client, server := nodetest.Pipe()
	h.Serve(server)
	return h.NewAsyncCaller(client)
}

func (h *Host) NewAsyncCaller(sock HalfCloser) *AsyncCaller {
	outgoing := make(chan string, MaxUnsent)
	c := &AsyncCaller{sock: sock, outgoing: outgoing}
	c.resumed = sync.NewCond(&c.mu)
	c.running.Go(func() { c.sender(outgoing) })
	c.running.Go(c.collector)
	h.TB.Cleanup(c.HangUp)
	return c
}

func (c *AsyncCaller) sender(outgoing <-chan string) {
	for text := range outgoing {
		if text == "" {
			_ = c.sock.CloseWrite()
		} else if _, err := c.sock.Write([]byte(text)); err != nil {
			break
		}
	}
	for range outgoing {
		continue
	}
}

func (c *AsyncCaller) collector() {
	buf := make([]byte, 1<<12)
	for {
		n, err := c.sock.Read(buf)
		c.collect(buf[:n])
		if errors.Is(err, os.ErrDeadlineExceeded) {
			c.waitResumed()
		} else if err != nil {
			c.end()
			return
		}
	}
}

func (c *AsyncCaller) collect(got []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rest = append(c.rest, got...)
	for {
		line, rest, whole := bytes.Cut(c.rest, []byte("\n"))
		if !whole {
			return
		}
		c.lines = append(c.lines, string(line))
		c.rest = rest
	}
}

// end closes the caller's side after the server has closed the connection.
func (c *AsyncCaller) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	_ = c.sock.Close()
}

func (c *AsyncCaller) waitResumed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.paused {
		c.resumed.Wait()
	}
}

// Write queues text for a single write.
func (c *AsyncCaller) Write(text string) {
	if c.outgoing != nil {
		c.outgoing <- text
	}
}

// CloseWrite half-closes the connection after the queued writes.
func (c *AsyncCaller) CloseWrite() { c.Write("") }

// StopReading leaves replies unread until ResumeReading.
func (c *AsyncCaller) StopReading() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paused = true
	_ = c.sock.SetReadDeadline(time.Unix(1, 0))
}

func (c *AsyncCaller) ResumeReading() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paused = false
	_ = c.sock.SetReadDeadline(time.Time{})
	c.resumed.Broadcast()
}

// HangUp closes the connection. It may be called more than once.
func (c *AsyncCaller) HangUp() {
	_ = c.sock.Close()
	c.ResumeReading()
	if c.outgoing != nil {
		close(c.outgoing)
		c.outgoing = nil
	}
	c.running.Wait()
}

// Next removes and returns the oldest received line.
func (c *AsyncCaller) Next() (line string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.lines) == 0 {
		return "", false
	}
	line = c.lines[0]
	c.lines = c.lines[1:]
	return line, true
}

// Take removes and returns all received lines.
func (c *AsyncCaller) Take() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	lines := c.lines
	c.lines = nil
	return lines
}

// IsDisconnected reports whether the server has closed the connection.
func (c *AsyncCaller) IsDisconnected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended
}

// Send sends lines and lets the node react. It needs a bubble.
func (c *AsyncCaller) Send(lines ...string) *AsyncCaller {
	c.Write(strings.Join(lines, "\n") + "\n")
	synctest.Wait()
	return c
}

// Expect takes the new replies and fails the test unless each begins with its prefix. It ignores
// notices of a new generation. It needs a bubble and lets no time pass, so a reply that waits for
// a timer is missing.
func (c *AsyncCaller) Expect(t *testing.T, prefixes ...string) (replies []string) {
	t.Helper()
	synctest.Wait()
	replies = slices.DeleteFunc(c.Take(), func(line string) bool { return strings.HasPrefix(line, "M ") })
	if !slices.EqualFunc(replies, prefixes, strings.HasPrefix) {
		t.Fatalf("got %d replies %q, want %d that begin with %q",
			len(replies), replies[:min(len(replies), 5)], len(prefixes), prefixes[:min(len(prefixes), 5)])
	}
	return replies
}

// Acquire acquires a free key and returns the request that releases it. It needs a bubble.
func (c *AsyncCaller) Acquire(t *testing.T, lease, key string) (release string) {
	t.Helper()
	return "R " + nodetest.TokenOf(t, c.Send("A "+lease+" try "+key).Expect(t, "A ")[0]) + " " + key
}

// remoteConn overrides the remote address of a connection.
type remoteConn struct {
	HalfCloser
	addr string
}

func (l remoteConn) RemoteAddr() net.Addr { return address(l.addr) }

type address string

func (address) Network() string { return "tcp" }

func (a address) String() string { return string(a) }

func (h *Host) ConnectFrom(addr string) *AsyncCaller {
	client, server := nodetest.Pipe()
	h.Serve(remoteConn{server, addr})
	return h.NewAsyncCaller(client)
}

// Exchange writes text and returns the immediate replies. It needs a bubble.
func (c *AsyncCaller) Exchange(text string) []string {
	c.Write(text)
	synctest.Wait()
	return c.Take()
}
