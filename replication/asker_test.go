package replication_test

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/access"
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
	sock     net.Conn
	answers  *bufio.Reader
	received map[int]outcome
	tags     int
}

// certified is a connection over which a certificate with this common name was shown.
type certified struct {
	net.Conn
	name string
}

func (c certified) ClientCertificate() access.Certificate {
	if c.name == "" {
		return nil
	}
	return commonName(c.name)
}

type commonName string

func (n commonName) Has(f access.Field) bool {
	return f == access.Field{Name: "subject.common_name", Value: string(n)}
}

func (commonName) Expires() time.Time { return time.Time{} }

// knownClient returns a client that authenticates with an access token or a certificate.
func knownClient(name string) access.Client {
	return access.Client{
		Name: name, Tokens: []access.TokenHash{sha256.Sum256([]byte(accessToken(name)))},
		Certificates: []access.Field{{Name: "subject.common_name", Value: name}},
	}
}

// connect opens a new connection to n and sends the hello.
func (a *batchClient) connect(n *clusterNode) {
	a.t.Helper()
	near, far := net.Pipe()
	a.sock, a.answers = near, bufio.NewReader(near)
	_ = near.SetDeadline(time.Now().Add(20 * time.Second))
	a.t.Cleanup(func() { near.Close() })
	n.serve(certified{far, a.certificate})
	a.number++
	hello := fmt.Sprintf("H %s %d", a.id, a.number)
	if a.token != "" {
		hello += " " + accessToken(a.token)
	}
	a.send(hello)
	answer := a.receive()
	if a.rejected = answer == "E H denied -"; !a.rejected && !strings.HasPrefix(answer, "H lock/1 ") {
		a.t.Fatalf("%q: got %q, want a hello reply", hello, answer)
	}
}

// send sends lines without waiting for the node to read them.
func (a *batchClient) send(lines ...string) {
	sock := a.sock
	go func() { _, _ = sock.Write([]byte(strings.Join(lines, "\n") + "\n")) }()
}

func (a *batchClient) receive() string {
	a.t.Helper()
	line, err := a.answers.ReadString('\n')
	if err != nil {
		a.t.Fatalf("client %s hears nothing more: %v", a.id, err)
	}
	return strings.TrimSuffix(line, "\n")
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

// catchUp receives all replies that the node has produced so far.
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
	fields := strings.Fields(a.receive())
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
