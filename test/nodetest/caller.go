package nodetest

import (
	"bufio"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"
)

// Caller is a blocking lock client. Each read and write times out after Timeout. It hangs up after
// an error, so that the rest of the test does not wait for each further reply.
type Caller struct {
	tb     testing.TB
	Conn   net.Conn
	Reader *bufio.Reader
}

// NewCaller returns a client that hangs up at the end of the test.
func NewCaller(tb testing.TB, sock net.Conn) *Caller {
	c := &Caller{tb: tb, Conn: sock, Reader: bufio.NewReader(sock)}
	tb.Cleanup(c.HangUp)
	return c
}

// HangUp closes the connection.
func (c *Caller) HangUp() { _ = c.Conn.Close() }

// Send sends lines in a single write.
func (c *Caller) Send(lines ...string) {
	c.tb.Helper()
	_ = c.Conn.SetWriteDeadline(time.Now().Add(Timeout))
	if _, err := c.Conn.Write([]byte(strings.Join(lines, "\n") + "\n")); err != nil {
		c.tb.Errorf("sending %q: %v", lines, err)
		c.HangUp()
	}
}

// Receive reads one line.
func (c *Caller) Receive() string {
	c.tb.Helper()
	_ = c.Conn.SetReadDeadline(time.Now().Add(Timeout))
	line, err := c.Reader.ReadString('\n')
	if err != nil {
		c.tb.Errorf("waiting for a line: %v", err)
		c.HangUp()
	}
	return strings.TrimSuffix(line, "\n")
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

// Acquire acquires a free key and returns the token.
func (c *Caller) Acquire(lease, key string) (token string) {
	c.tb.Helper()
	return TokenOf(c.tb, c.Call("A "+lease+" try "+key))
}

// TokenOf returns the token of a grant.
func TokenOf(tb testing.TB, line string) string {
	tb.Helper()
	kind, rest, _ := strings.Cut(line, " ")
	token, _, _ := strings.Cut(rest, " ")
	if !strings.HasPrefix(kind, "A") {
		tb.Errorf("got %q, want a grant", line)
	}
	return token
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

// ReadToEnd returns all lines until the node closes the connection.
func (c *Caller) ReadToEnd() (lines []string) {
	c.tb.Helper()
	_ = c.Conn.SetReadDeadline(time.Now().Add(Timeout))
	for {
		line, err := c.Reader.ReadString('\n')
		if err != nil {
			if timeout, is := err.(net.Error); is && timeout.Timeout() {
				c.tb.Errorf("the connection is still open after %d lines", len(lines))
			}
			return lines
		}
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
}
