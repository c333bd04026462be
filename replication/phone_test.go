package replication

import (
	"bufio"
	"net"
	"strings"
	"testing"
	"time"
)

// caller is a blocking lock client. Each read and write times out after testTimeout.
type caller struct {
	tb    testing.TB
	sock  net.Conn
	lines *bufio.Reader
}

// testTimeout bounds every wait for an event that should happen soon.
const testTimeout = 20 * time.Second

// connect connects a caller to the node in memory.
func (h *host) connect() *caller {
	client, server := newPipe()
	h.serve(server)
	return newCaller(h.tb, client)
}

func newCaller(tb testing.TB, sock net.Conn) *caller {
	p := &caller{tb: tb, sock: sock, lines: bufio.NewReader(sock)}
	tb.Cleanup(p.hangUp)
	return p
}

func (p *caller) hangUp() { _ = p.sock.Close() }

// send sends lines in a single write.
func (p *caller) send(lines ...string) {
	p.tb.Helper()
	_ = p.sock.SetWriteDeadline(time.Now().Add(testTimeout))
	if _, err := p.sock.Write([]byte(strings.Join(lines, "\n") + "\n")); err != nil {
		p.tb.Errorf("sending %q: %v", lines, err)
	}
}

// receive reads one line.
func (p *caller) receive() string {
	p.tb.Helper()
	_ = p.sock.SetReadDeadline(time.Now().Add(testTimeout))
	line, err := p.lines.ReadString('\n')
	if err != nil {
		p.tb.Errorf("waiting for a line: %v", err)
	}
	return strings.TrimSuffix(line, "\n")
}

// call sends a request and returns the next line.
func (p *caller) call(line string) string {
	p.tb.Helper()
	p.send(line)
	return p.receive()
}

// expect sends a request and fails the test unless the reply is want.
func (p *caller) expect(line, want string) {
	p.tb.Helper()
	if got := p.call(line); got != want {
		p.tb.Errorf("%q: got %q, want %q", line, got, want)
	}
}

// acquire acquires a free key and returns the token.
func (p *caller) acquire(lease, key string) (token string) {
	p.tb.Helper()
	return tokenOf(p.tb, p.call("A "+lease+" try "+key))
}

// tokenOf returns the token of a grant.
func tokenOf(tb testing.TB, line string) string {
	tb.Helper()
	kind, rest, _ := strings.Cut(line, " ")
	token, _, _ := strings.Cut(rest, " ")
	if !strings.HasPrefix(kind, "A") {
		tb.Errorf("got %q, want a grant", line)
	}
	return token
}

// eventually polls until the condition holds.
func eventually(tb testing.TB, what string, is func() bool) {
	tb.Helper()
	for end := time.Now().Add(testTimeout); !is(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			tb.Fatalf("timed out after %s waiting until %s", testTimeout, what)
		}
	}
}
