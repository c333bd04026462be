package replication_test

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/testnode"
)

// batch is how many requests a benchmark sends at once.
const batch = 64

// BenchmarkPipelinedPairs measures the server's work per acquire and release, without system calls.
// It corresponds to the end-to-end benchmark with 64 requests in flight. "recorded" adds the
// replication log but sends nothing, "watched" adds a watcher of other keys, and "ruled" adds
// access rules. The "journaled" cases write a journal to a temporary directory. The "noted" cases give
// each lock a note of that many bytes.
func BenchmarkPipelinedPairs(b *testing.B) {
	b.Run("alone", func(b *testing.B) { benchmarkPipelinedPairs(b, "", false, nil, nil) })
	b.Run("recorded", func(b *testing.B) { benchmarkPipelinedPairs(b, "", true, nil, nil) })
	b.Run("watched", func(b *testing.B) {
		benchmarkPipelinedPairs(b, "", false, func(e *replication.Event) bool { return strings.HasPrefix(e.Key, "other/") }, nil)
	})
	b.Run("ruled", func(b *testing.B) {
		all := access.Grant{Right: access.Acquire, Prefix: true}
		benchmarkPipelinedPairs(b, "", false, nil, func(s *replication.Settings) { s.Options.Access = access.NewRules([]access.Grant{all}, nil) })
	})
	for _, length := range []int{16, wire.MaxNote} {
		b.Run(fmt.Sprint("noted-", length), func(b *testing.B) {
			benchmarkPipelinedPairs(b, "+note="+strings.Repeat("n", length), false, nil, nil)
		})
	}
	for _, mode := range []replication.JournalMode{replication.JournalOn, replication.JournalFsync} {
		b.Run("journaled-"+mode.String(), func(b *testing.B) {
			benchmarkPipelinedPairs(b, "", false, nil, func(s *replication.Settings) { s.Journal, s.Options.Journal = replication.JournalIn(b.TempDir()), mode })
		})
	}
}

func benchmarkPipelinedPairs(b *testing.B, facts string, records bool, wants func(*replication.Event) bool, change func(*replication.Settings)) {
	n := testnode.Start(b, func(s *replication.Settings) {
		s.Options.FailureTimeout = time.Hour // Under a profiler, the node would suspect a pause.
		if change != nil {
			change(s)
		}
	})
	n.Parts().Sender.StartLog(n.Status().Generation, 1, oplog.Position{}, records)
	if wants != nil {
		b.Cleanup(n.Watch(replication.Watch{Buffer: 1, Wants: wants}).Close)
	}
	sock := new(nodetest.ScriptedConn)
	c, err := n.Open(sock)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(c.Close)
	var acquires []byte
	for i := range batch {
		acquires = fmt.Appendf(acquires, "A#%d%s 30 0 bench/key-%06d\n", i+1, facts, i)
	}
	b.ReportAllocs()
	for b.Loop() {
		handleBatch(b, c, sock, acquires)
		handleBatch(b, c, sock, releasesOf(sock.Output))
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*batch), "ns/pair")
}

// BenchmarkHandovers measures the server's work per handover, without system calls. Each waiter
// queues once and is granted once. The node's clock advances by a microsecond for each reading, and
// by the case's pause for each handover, so that the waits do not depend on the machine.
func BenchmarkHandovers(b *testing.B) {
	for _, c := range []struct {
		name          string
		keys, waiters int
		pause         time.Duration
	}{
		{"one-key", 1, 1, 0},
		{"many-keys", 10_000, 1, 0},
		{"queue", 1, 100, 0},
		{"long-queue", 1, 100_000, 20 * time.Microsecond},
	} {
		b.Run(c.name, func(b *testing.B) { benchmarkHandovers(b, c.keys, c.waiters, c.pause) })
	}
}

func benchmarkHandovers(b *testing.B, keys, waiters int, pause time.Duration) {
	var clock atomic.Int64
	world, origin := hosttest.RealWorld(), time.Now()
	world.Runtime.Clock = func() (time.Duration, time.Time) {
		now := time.Duration(clock.Add(int64(time.Microsecond)))
		return now, origin.Add(now)
	}
	n := replication.NewNodeIn(world)
	testnode.Run(b, n, func(s *replication.Settings) {
		s.Options.MaxWaitersPerKey = waiters + 1
		s.Options.FailureTimeout = time.Hour
	})
	sock := new(nodetest.ScriptedConn)
	c, err := n.Open(sock)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(c.Close)
	acquires := make([][]byte, keys)
	for i := range acquires {
		acquires[i] = fmt.Appendf(nil, "A 3000 0 bench/key-%06d\n", i)
	}
	var release []byte
	// releaseLast releases the lock that the last reply granted.
	releaseLast := func() {
		release = append(release[:0], sock.Output[bytes.LastIndex(sock.Output, []byte("A ")):]...)
		release, _, _ = bytes.Cut(release, []byte("\n"))
		release[0], release = 'R', append(release, '\n')
	}
	hold := func(acquire []byte) {
		handleBatch(b, c, sock, acquire)
		releaseLast()
		for range waiters - 1 {
			clock.Add(int64(pause))
			handleBatch(b, c, sock, acquire)
		}
	}
	hold(acquires[0])
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		clock.Add(int64(pause))
		handleBatch(b, c, sock, acquires[i%keys])
		handleBatch(b, c, sock, release)
		releaseLast()
		if keys > 1 {
			handleBatch(b, c, sock, release)
			hold(acquires[(i+1)%keys])
		}
	}
	if granted := n.Stats().Granted; granted <= uint64(b.N) {
		b.Fatalf("got %d grants in %d rounds", granted, b.N)
	}
}

// handleBatch processes lines as if they had arrived in one read.
func handleBatch(b *testing.B, c *session.Conn, sock *nodetest.ScriptedConn, lines []byte) {
	sock.Input, sock.Output = lines, sock.Output[:0]
	for len(sock.Input) > 0 {
		if !c.Step() {
			b.Fatal("the batch was malformed")
		}
	}
}

// releasesOf turns grants into the matching releases, which differ only in their first letter.
func releasesOf(grants []byte) []byte {
	for line := range bytes.Lines(grants) {
		line[0] = 'R'
	}
	return bytes.Clone(grants)
}

// BenchmarkRefusals measures the server's work per try that finds a key held for a moment, without system
// calls. It reports the median of its rounds. Where each round has a new key, the history records every note.
// In a flood on one key, it only counts them.
func BenchmarkRefusals(b *testing.B) {
	b.Run("without-note", func(b *testing.B) { benchmarkRefusals(b, false, math.MaxInt) })
	b.Run("recorded-note", func(b *testing.B) { benchmarkRefusals(b, true, math.MaxInt) })
	b.Run("flood-of-notes", func(b *testing.B) { benchmarkRefusals(b, true, 1) })
}

func benchmarkRefusals(b *testing.B, noted bool, keys int) {
	const triesPerRound = 16 // A shard records no more of a busy program between two calls of Housekeep.
	n := testnode.Start(b, func(s *replication.Settings) { s.Options.FailureTimeout = time.Hour })
	sock := new(nodetest.ScriptedConn)
	c, err := n.Open(sock)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(c.Close)

	var rounds []time.Duration
	var tries []byte
	for b.Loop() {
		key := fmt.Sprint("bench/key-", len(rounds)%keys)
		tries = tries[:0]
		for i := range triesPerRound {
			tries = append(tries, 'A')
			if noted {
				tries = fmt.Appendf(tries, "+note=customer-%d-%d", len(rounds), i)
			}
			tries = fmt.Appendf(tries, " 30 try %s\n", key)
		}
		handleBatch(b, c, sock, []byte("A 30 0 "+key+"\n"))
		release := releasesOf(sock.Output)

		began := time.Now()
		handleBatch(b, c, sock, tries)
		rounds = append(rounds, time.Since(began))

		handleBatch(b, c, sock, release)
		n.Parts().History.Housekeep()
	}
	slices.Sort(rounds)
	b.ReportMetric(float64(rounds[len(rounds)/2])/triesPerRound, "ns/refusal")
}

// BenchmarkAudit measures the cost of the audit trail per acquire and release.
func BenchmarkAudit(b *testing.B) {
	for _, audited := range []bool{false, true} {
		b.Run(fmt.Sprint("audit=", audited), func(b *testing.B) {
			h := hosttest.NewHost(b)
			if audited {
				encoder := zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig())
				h.Audit = zap.New(zapcore.NewCore(encoder, zapcore.AddSync(io.Discard), zap.InfoLevel))
			}
			h.Start()
			s := h.Listen()
			sock, err := net.Dial("tcp", s)
			if err != nil {
				b.Fatal(err)
			}
			c := nodetest.NewCaller(b, sock)
			c.Call("H anna............ 1")
			const batch = 100
			var lines strings.Builder
			for i := range batch {
				fmt.Fprintf(&lines, "A#%d 30 try k%d\nC %d k%d\n", i+1, i, i+1, i)
			}
			b.ReportAllocs()
			for b.Loop() {
				_, _ = sock.Write([]byte(lines.String()))
				for range 2 * batch {
					c.Receive()
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*batch), "ns/pair")
		})
	}
}

// BenchmarkPoolPairs measures the server's work to grant a free member of a pool of eight, and to release it
// with an outcome. It leaves out system calls.
func BenchmarkPoolPairs(b *testing.B) {
	n := testnode.Start(b, func(s *replication.Settings) { s.Options.FailureTimeout = time.Hour })
	sock := new(nodetest.ScriptedConn)
	c, err := n.Open(sock)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(c.Close)
	handleBatch(b, c, sock, []byte("H anna............ 1\n"))

	var acquire, release []byte
	for i := range 8 {
		acquire = fmt.Appendf(acquire, "L 1 gpu/%d\n", i)
	}
	acquire = append(acquire, "A#1 30 0 -\n"...)

	b.ReportAllocs()
	for b.Loop() {
		handleBatch(b, c, sock, acquire)
		grant, granted := bytes.CutPrefix(bytes.TrimSpace(sock.Output), []byte("G#1 "))
		if !granted {
			b.Fatalf("got %q, want a grant", sock.Output)
		}
		index, token, _ := bytes.Cut(grant, []byte(":"))
		release = fmt.Appendf(release[:0], "R#2+outcome=ok %s gpu/%s\n", token, index)
		handleBatch(b, c, sock, release)
	}
}
