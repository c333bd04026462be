package peer

import (
	"context"
	"io"
	"net"
	"testing"
	"time"
)

// fakePeer is a connection on which a test plays the other node, line by line.
type fakePeer struct {
	net.Conn
	t *testing.T
}

func (w *network) connect(t *testing.T, name string) *fakePeer {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	conn, err := w.dial(ctx, name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(patience))
	return &fakePeer{conn, t}
}

func (h *fakePeer) send(line string) {
	h.t.Helper()
	if _, err := io.WriteString(h, line+"\n"); err != nil {
		h.t.Fatalf("sending %q: %v", line, err)
	}
}

// readLine reads byte by byte, so that it consumes nothing after the line.
func (h *fakePeer) readLine() string {
	h.t.Helper()
	var line []byte
	for one := make([]byte, 1); ; {
		if _, err := io.ReadFull(h, one); err != nil {
			h.t.Fatalf("after %q: %v", line, err)
		}
		if one[0] == '\n' {
			return string(line)
		}
		line = append(line, one[0])
	}
}

func (h *fakePeer) expect(line string) {
	h.t.Helper()
	if got := h.readLine(); got != line {
		h.t.Fatalf("got %q, want %q", got, line)
	}
}

// expectClosed waits until the node closes the connection.
func (h *fakePeer) expectClosed() {
	h.t.Helper()
	if _, err := io.Copy(io.Discard, h); err != nil {
		if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
			h.t.Fatal("the connection is still open")
		}
	}
}

// greet sends a hello with a new incarnation, and returns the hello and the answer.
func (h *fakePeer) greet(self, target string) (helloLine, answerLine string) {
	h.t.Helper()
	helloLine = hello{1, 1, self, target, newRandom(), newRandom()}.String()
	h.send(helloLine)
	return helloLine, h.readLine()
}

// handshake completes the dialler's handshake as the node self.
func (h *fakePeer) handshake(self, target string) {
	h.t.Helper()
	helloLine, answerLine := h.greet(self, target)
	h.send(proof([]byte(secret), "dial", helloLine, answerLine))
	h.expect(proof([]byte(secret), "accept", helloLine, answerLine))
	_ = h.SetDeadline(time.Time{})
}
