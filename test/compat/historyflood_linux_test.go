package compat

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// BenchmarkHistoryLostInAFlood kills the active node of three beside a flood of holds with notes, and reports how
// many seconds of another program's failed runs the other nodes lack. The kill comes at any moment between two
// questions, so a copy that keeps up loses from 0 to 2 seconds. Each case runs once, whatever -benchtime says.
func BenchmarkHistoryLostInAFlood(b *testing.B) {
	for _, c := range []struct {
		holdsPerSecond int
		roundTrip      time.Duration
	}{{1000, 0}, {1000, 20 * time.Millisecond}, {3000, 20 * time.Millisecond}, {1000, 100 * time.Millisecond}} {
		b.Run(fmt.Sprintf("%d-holds/%s", c.holdsPerSecond, c.roundTrip), func(b *testing.B) {
			const length, step = 20 * time.Second, 100 * time.Millisecond
			cluster, direct := startDistant(b, c.roundTrip)
			active, jobs := cluster.Nodes[0], nodetest.Dial(b, direct)

			began, steps := time.Now(), int(length/step)
			for i := range steps {
				holdWithNotes(b, direct, i, c.holdsPerSecond/int(time.Second/step))
				key := fmt.Sprint("job/", i)
				jobs.Call("R+final+outcome=3 " + jobs.Acquire("60", key) + " " + key)
				time.Sleep(time.Until(began.Add(time.Duration(i+1) * step)))
			}
			took := time.Since(began)
			active.Kill()
			jobs.HangUp()
			cluster.AwaitInSync()

			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(c.holdsPerSecond)*length.Seconds()/took.Seconds(), "holds/s")
			b.ReportMetric(float64(steps-foldedRuns(b, cluster.Nodes[1], "&limit=1000"))*took.Seconds()/float64(steps), "s-lost")
		})
	}
}

// holdWithNotes uses a new program name, because a node stops recording a program that floods it for long.
func holdWithNotes(b *testing.B, addr string, program, count int) {
	caller := nodetest.Dial(b, addr)
	defer caller.HangUp()
	caller.Greet(wire.ClientID(fmt.Sprintf("shop%dx", program), "host", fmt.Sprintf("%022d", program)), 1)

	requests := make([]string, count)
	for i := range requests {
		requests[i] = fmt.Sprintf("A+note=customer-%d 60 0 order/%d/%d", i, program, i)
	}
	for _, op := range []string{"A", "R"} {
		caller.Send(strings.Join(requests, "\n"))
		for i := range requests {
			tokenAndKey, ok := strings.CutPrefix(caller.Receive(), op+" ")
			if !ok {
				b.Fatalf("got %q, want a reply that begins with %s", tokenAndKey, op)
			}
			requests[i] = "R " + tokenAndKey
		}
	}
}

// startDistant starts three nodes that are roundTrip apart. direct reaches the active one without that delay.
func startDistant(b *testing.B, roundTrip time.Duration) (cluster *clustertest.Cluster, direct string) {
	listensAt := make(map[string]string)
	cluster = clustertest.Start(b, clustertest.Config{
		Options: "replication async\nfailback_delay 1h",
		Configure: func(n *clustertest.Node, base string) string {
			listensAt[n.Addr] = ports.Free(b)
			forward(b, n.Addr, listensAt[n.Addr], roundTrip)
			return strings.Replace(base, n.Addr+" {", listensAt[n.Addr]+" {", 1)
		},
	})
	return cluster, listensAt[cluster.Nodes[0].Addr]
}

func forward(b *testing.B, from, to string, roundTrip time.Duration) {
	listener, err := net.Listen("tcp", from)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = listener.Close() })
	go nodetest.Forward(listener, to, roundTrip)
}
