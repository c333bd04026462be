package session_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// batchClient pipelines tagged requests over one connection at a time.
type batchClient struct {
	t *testing.T
	// token and certificate name the identity of each credential. They may be empty.
	token, certificate string
	id                 string
	number             int
	// rejected reports whether the node denied the hello.
	rejected bool
	conn     *nodetest.Caller
	received map[int]outcome
	tags     int
}

// connect opens a new connection to n and sends the hello.
func (a *batchClient) connect(n *hosttest.ClusterNode) {
	a.t.Helper()
	near, far := nodetest.Pipe()
	a.conn = nodetest.NewCaller(a.t, near)
	sock := hosttest.Certified{HalfCloser: far}
	if a.certificate != "" {
		sock.Certificate = hosttest.Certificate{Name: a.certificate}
	}
	n.Serve(sock)
	a.number++
	hello := fmt.Sprintf("H %s %d", a.id, a.number)
	if a.token != "" {
		hello += " " + hosttest.AccessToken(a.token)
	}
	answer := a.conn.Call(hello)
	if a.rejected = answer == "E H denied -"; !a.rejected && !strings.HasPrefix(answer, "H lock/1 ") {
		a.t.Fatalf("%q: got %q, want a hello reply", hello, answer)
	}
}

// send sends lines without waiting for the node to read them.
func (a *batchClient) send(lines ...string) {
	sock := a.conn.Conn
	_ = sock.SetWriteDeadline(time.Now().Add(poll.Timeout))
	go func() { _, _ = sock.Write([]byte(strings.Join(lines, "\n") + "\n")) }()
}

// outcome summarizes a reply. token is set for a grant.
type outcome struct{ result, token string }

// nextTag reserves count tags and returns the first.
func (a *batchClient) nextTag(count int) int {
	first := a.tags + 1
	a.tags += count
	return first
}

// receiveAll returns the outcomes of count requests whose tags start at first.
func (a *batchClient) receiveAll(first, count int) []outcome {
	a.t.Helper()
	for len(a.received) < count {
		a.receiveOne()
	}
	all := make([]outcome, count)
	for i := range all {
		all[i] = a.received[first+i]
	}
	clear(a.received)
	return all
}

// CatchUp receives all replies that the node has produced so far.
func (a *batchClient) catchUp() {
	a.t.Helper()
	last := a.nextTag(1)
	a.send(fmt.Sprintf("P#%d", last))
	for a.received[last].result == "" {
		a.receiveOne()
	}
	delete(a.received, last)
}

func (a *batchClient) receiveOne() {
	a.t.Helper()
	fields := strings.Fields(a.conn.Receive())
	if len(fields) == 0 {
		a.t.Fatalf("client %s got no reply", a.id)
	}
	kind, digits, _ := strings.Cut(fields[0], "#")
	tag, err := strconv.Atoi(digits)
	if err != nil {
		return // an untagged notice about the active node
	}
	if a.received == nil {
		a.received = make(map[int]outcome)
	}
	switch kind {
	case "A":
		a.received[tag] = outcome{"granted", fields[1]}
	case "T":
		a.received[tag] = outcome{result: "timeout"}
	case "E":
		a.received[tag] = outcome{result: fields[2]}
	case "M":
		a.received[tag] = outcome{result: "moved to " + fields[1]}
	case "Q":
		a.received[tag] = outcome{result: "held by " + fields[1]}
	default:
		a.received[tag] = outcome{result: "done"}
	}
}
