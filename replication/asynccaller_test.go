package replication

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/test/nodetest"
)

// asyncCaller is a lock client that never blocks the test. One goroutine writes and another
// collects replies, so a test in a bubble can assert that a reply has not arrived.
type asyncCaller struct {
	sock    halfCloser
	running sync.WaitGroup
	// outgoing is used only by the test's goroutine. It is nil after hangUp.
	outgoing chan<- string

	mu sync.Mutex
	// resumed is signalled when paused is unset.
	resumed *sync.Cond
	paused  bool
	lines   []string
	rest    []byte
	ended   bool
}

// maxUnsent is the number of writes that an asyncCaller can queue.
const maxUnsent = 1 << 10

// connectAsync connects an asyncCaller to the node in memory.
func (h *host) connectAsync() *asyncCaller {
	client, server := nodetest.Pipe()
	h.serve(server)
	return h.newAsyncCaller(client)
}

func (h *host) newAsyncCaller(sock halfCloser) *asyncCaller {
	outgoing := make(chan string, maxUnsent)
	c := &asyncCaller{sock: sock, outgoing: outgoing}
	c.resumed = sync.NewCond(&c.mu)
	c.running.Go(func() { c.sender(outgoing) })
	c.running.Go(c.collector)
	h.tb.Cleanup(c.hangUp)
	return c
}

func (c *asyncCaller) sender(outgoing <-chan string) {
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

func (c *asyncCaller) collector() {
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

func (c *asyncCaller) collect(got []byte) {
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
func (c *asyncCaller) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = true
	_ = c.sock.Close()
}

func (c *asyncCaller) waitResumed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.paused {
		c.resumed.Wait()
	}
}

// write queues text for a single write.
func (c *asyncCaller) write(text string) {
	if c.outgoing != nil {
		c.outgoing <- text
	}
}

// closeWrite half-closes the connection after the queued writes.
func (c *asyncCaller) closeWrite() { c.write("") }

// stopReading leaves replies unread until resumeReading.
func (c *asyncCaller) stopReading() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paused = true
	_ = c.sock.SetReadDeadline(time.Unix(1, 0))
}

func (c *asyncCaller) resumeReading() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paused = false
	_ = c.sock.SetReadDeadline(time.Time{})
	c.resumed.Broadcast()
}

// hangUp closes the connection. It may be called more than once.
func (c *asyncCaller) hangUp() {
	_ = c.sock.Close()
	c.resumeReading()
	if c.outgoing != nil {
		close(c.outgoing)
		c.outgoing = nil
	}
	c.running.Wait()
}

// next removes and returns the oldest received line.
func (c *asyncCaller) next() (line string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.lines) == 0 {
		return "", false
	}
	line = c.lines[0]
	c.lines = c.lines[1:]
	return line, true
}

// take removes and returns all received lines.
func (c *asyncCaller) take() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	lines := c.lines
	c.lines = nil
	return lines
}

// isDisconnected reports whether the server has closed the connection.
func (c *asyncCaller) isDisconnected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended
}

// send sends lines and lets the node react. It needs a bubble.
func (c *asyncCaller) send(lines ...string) *asyncCaller {
	c.write(strings.Join(lines, "\n") + "\n")
	synctest.Wait()
	return c
}

// expect takes the new replies and fails the test unless each begins with its prefix. It ignores
// notices of a new generation. It needs a bubble and lets no time pass, so a reply that waits for
// a timer is missing.
func (c *asyncCaller) expect(t *testing.T, prefixes ...string) (replies []string) {
	t.Helper()
	synctest.Wait()
	replies = slices.DeleteFunc(c.take(), func(line string) bool { return strings.HasPrefix(line, "M ") })
	if !slices.EqualFunc(replies, prefixes, strings.HasPrefix) {
		t.Fatalf("got %d replies %q, want %d that begin with %q",
			len(replies), replies[:min(len(replies), 5)], len(prefixes), prefixes[:min(len(prefixes), 5)])
	}
	return replies
}

// acquire acquires a free key and returns the request that releases it. It needs a bubble.
func (c *asyncCaller) acquire(t *testing.T, lease, key string) (release string) {
	t.Helper()
	return "R " + nodetest.TokenOf(t, c.send("A "+lease+" try "+key).expect(t, "A ")[0]) + " " + key
}
