package nodetest

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// Caller is a blocking client that sends and receives the lines of the lock protocol.
//
// An error fails the test without ending it, so any goroutine may own a Caller. The Caller then hangs
// up, so that the rest of the test does not wait for each further reply. The methods whose names start
// with Try return the error instead.
type Caller struct {
	tb     testing.TB
	Conn   net.Conn
	Reader *bufio.Reader
	// Timeout bounds each read and each write. The default is [poll.Timeout].
	Timeout time.Duration
}

// NewCaller returns a client on any connection. It hangs up at the end of the test.
func NewCaller(tb testing.TB, sock net.Conn) *Caller {
	c := &Caller{tb: tb, Conn: sock, Reader: bufio.NewReader(sock), Timeout: poll.Timeout}
	tb.Cleanup(c.HangUp)
	return c
}

// HangUp closes the connection.
func (c *Caller) HangUp() { _ = c.Conn.Close() }

// fail reports an error and hangs up. It leaves out the errors that follow from that, which would
// bury the first one.
func (c *Caller) fail(err error) {
	c.tb.Helper()
	if !c.tb.Failed() || !errors.Is(err, net.ErrClosed) {
		c.tb.Error(err)
	}
	c.HangUp()
}

// TrySend sends lines in a single write.
func (c *Caller) TrySend(lines ...string) error {
	_ = c.Conn.SetWriteDeadline(time.Now().Add(c.Timeout))
	_, err := io.WriteString(c.Conn, strings.Join(lines, "\n")+"\n")
	return err
}

// TryReceive reads one line. With an error, it returns the part that has arrived.
func (c *Caller) TryReceive() (string, error) {
	_ = c.Conn.SetReadDeadline(time.Now().Add(c.Timeout))
	line, err := c.Reader.ReadString('\n')
	return strings.TrimSuffix(line, "\n"), err
}

// TryCall sends a request and returns the next line, even if that is a notice.
func (c *Caller) TryCall(line string) (string, error) {
	if err := c.TrySend(line); err != nil {
		return "", err
	}
	return c.TryReceive()
}

// Send sends lines in a single write.
func (c *Caller) Send(lines ...string) {
	c.tb.Helper()
	if err := c.TrySend(lines...); err != nil {
		c.fail(fmt.Errorf("sending %q: %w", lines, err))
	}
}

// Receive reads one line.
func (c *Caller) Receive() string {
	c.tb.Helper()
	line, err := c.TryReceive()
	if err != nil {
		c.fail(fmt.Errorf("waiting for a line: %w", err))
	}
	return line
}

// activeNotice names the active node. A cluster may send it at any time.
var activeNotice = regexp.MustCompile(`^M [^- ]\S* \d+$`)

// ReceiveReply is like Receive, but skips notices of the active node.
func (c *Caller) ReceiveReply() string {
	c.tb.Helper()
	line := c.Receive()
	for activeNotice.MatchString(line) {
		line = c.Receive()
	}
	return line
}

// Call sends a request and returns its reply.
func (c *Caller) Call(line string) string {
	c.tb.Helper()
	c.Send(line)
	return c.ReceiveReply()
}

// Expect sends a request and fails the test unless the reply is want.
func (c *Caller) Expect(line, want string) {
	c.tb.Helper()
	if got := c.Call(line); got != want {
		c.tb.Errorf("%q: got %q, want %q", line, got, want)
	}
}

// ExpectLines reads one line for each prefix, and fails the test unless the line starts with it.
func (c *Caller) ExpectLines(prefixes ...string) {
	c.tb.Helper()
	for _, prefix := range prefixes {
		if got := c.Receive(); !strings.HasPrefix(got, prefix) {
			c.tb.Errorf("got %q, want a line that starts with %q", got, prefix)
		}
	}
}

// ExpectClosed fails the test unless the node closes the connection without sending another byte.
func (c *Caller) ExpectClosed() {
	c.tb.Helper()
	line, err := c.TryReceive()
	switch {
	case err == nil || line != "":
		c.tb.Errorf("got %q, want the connection to be closed", line)
	case errors.Is(err, os.ErrDeadlineExceeded):
		c.tb.Errorf("the connection is still open after %s", c.Timeout)
	}
}

// ReadToEnd returns all lines until the node closes the connection.
func (c *Caller) ReadToEnd() (lines []string) {
	c.tb.Helper()
	_ = c.Conn.SetReadDeadline(time.Now().Add(c.Timeout))
	for {
		line, err := c.Reader.ReadString('\n')
		if errors.Is(err, os.ErrDeadlineExceeded) {
			c.tb.Errorf("the connection is still open after %d lines", len(lines))
		}
		if err != nil {
			return lines
		}
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
}
