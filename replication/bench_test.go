package replication

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
)

// batch is how many requests a benchmark sends at once.
const batch = 64

// BenchmarkPipelinedPairs measures the server's work per acquire and release, without system calls.
// It corresponds to the end-to-end benchmark with 64 requests in flight. "recorded" adds the
// replication log but sends nothing, "watched" adds a watcher of other keys, and "ruled" adds
// access rules.
func BenchmarkPipelinedPairs(b *testing.B) {
	b.Run("alone", func(b *testing.B) { benchmarkPipelinedPairs(b, false, nil, nil) })
	b.Run("recorded", func(b *testing.B) { benchmarkPipelinedPairs(b, true, nil, nil) })
	b.Run("watched", func(b *testing.B) {
		benchmarkPipelinedPairs(b, false, func(e *Event) bool { return strings.HasPrefix(e.Key, "other/") }, nil)
	})
	b.Run("ruled", func(b *testing.B) {
		all := access.Grant{Right: access.Acquire, Prefix: true}
		benchmarkPipelinedPairs(b, false, nil, access.NewRules([]access.Grant{all}, nil))
	})
}

func benchmarkPipelinedPairs(b *testing.B, records bool, wants func(*Event) bool, rules *access.Rules) {
	n := NewNode()
	options := DefaultOptions()
	options.Access = rules
	err := n.Start(context.Background(), Env{Options: options, Storage: newFakeStorage(), Log: zap.NewNop()})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = n.Shutdown(context.Background()) })
	n.log.Keep(records)
	n.records.Store(records)
	if wants != nil {
		b.Cleanup(n.Watch(Watch{Buffer: 1, Wants: wants}).Close)
	}
	sock := new(recordingConn)
	c := &Conn{node: n, sock: sock}
	c.setOwner(new(lockcore.Owner))
	c.entered = true
	c.out.writing = make(chan struct{}, 1)
	var acquires []byte
	for i := range batch {
		acquires = fmt.Appendf(acquires, "A#%d 30 0 bench/key-%06d\n", i+1, i)
	}
	b.ReportAllocs()
	for b.Loop() {
		handleBatch(b, c, acquires)
		handleBatch(b, c, releasesOf(sock.written))
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*batch), "ns/pair")
}

// handleBatch processes lines as if they had arrived in one read.
func handleBatch(b *testing.B, c *Conn, lines []byte) {
	c.sock.(*recordingConn).written = c.sock.(*recordingConn).written[:0]
	if _, open := c.handleLines(c.node.now(), lines); !open {
		b.Fatal("a request was malformed")
	}
	if err := c.flush(); err != nil {
		b.Fatal(err)
	}
}

// releasesOf turns grants into the matching releases, which differ only in their first letter.
func releasesOf(grants []byte) []byte {
	for line := range bytes.Lines(grants) {
		line[0] = 'R'
	}
	return bytes.Clone(grants)
}

// recordingConn records the bytes written to it.
type recordingConn struct {
	net.Conn
	written []byte
}

func (c *recordingConn) Write(b []byte) (int, error) {
	c.written = append(c.written, b...)
	return len(b), nil
}

func (*recordingConn) RemoteAddr() net.Addr        { return &net.UnixAddr{Name: "memory"} }
func (*recordingConn) SetDeadline(time.Time) error { return nil }
