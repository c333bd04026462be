package bench

import (
	"fmt"
	"testing"
)

// BenchmarkNeighbour measures what a client that behaves, on one connection with
// one request in flight, feels of one that does not. Each case has a server of
// its own. The client takes turns: a slice alone, and a slice beside the disturbance.
//
// p99-ratio is what the disturbance makes of the client's p99. The disturbing process runs
// on the same cores; what it costs the machine, and not the server's other clients, is in
// echo-p99-ratio, taken in turn with the server's: the echo is a process that is not
// disturbed.
func BenchmarkNeighbour(b *testing.B) {
	for i := range neighbours {
		b.Run(neighbours[i].name, func(b *testing.B) { benchmarkNeighbour(b, &neighbours[i]) })
	}
}

// neighbour is a client that does not behave.
type neighbour struct {
	name string
	// secured: it comes to the listener with TLS.
	secured bool
	disturb disturbance
}

var neighbours = []neighbour{
	{"unread-replies", false, leaveRepliesUnread},
	{"half-lines", false, dribble(halfLine)},
	{"endless-lines", false, sendEndlessLines},
	{"silence", false, beSilent},
	{"new-connections", false, comeAndGo},
	{"half-handshakes", true, dribble(halfHandshake)},
	{"waiters", false, floodWithWaiters},
	{"lying-peer", false, lie},
}

func benchmarkNeighbour(b *testing.B, n *neighbour) {
	f := figures{}
	for b.Loop() {
		server, tlsAddr := startTarget(b)
		at := server.addr
		if n.secured {
			at = tlsAddr
		}
		disturber := startDisturber(b, n, at)
		echo := startEcho(b)
		onServer, onEcho := openLanes(b, server, 1, 1), openLanes(b, echo, 1, 1)
		for range *rounds {
			// What is left of the disturbance before, and of the start, does not count.
			oneRound(b, onEcho.runPairs, onServer.runPairs, *sliceLength)
			alone := oneRound(b, onEcho.runPairs, onServer.runPairs, *sliceLength)
			disturber.begin()
			beside := oneRound(b, onEcho.runPairs, onServer.runPairs, *sliceLength)
			for unit, count := range disturber.end() {
				f.add(unit, float64(count))
			}
			f.addNeighbour(alone, beside)
		}
	}
	f.report(b)
}

// addNeighbour compares the latencies of a client alone with those beside a disturbance.
func (f figures) addNeighbour(alone, beside round) {
	p99 := func(s *sample) float64 { return float64(s.latency.Quantile(0.99)) }
	f.micros("p99-alone-µs", alone.server.latency.Quantile(0.99))
	f.micros("p99-µs", beside.server.latency.Quantile(0.99))
	f.add("p99-ratio", p99(beside.server)/p99(alone.server))
	f.add("echo-p99-ratio", p99(beside.base)/p99(alone.base))
}

// startTarget starts a server that can be disturbed in every way: it has a listener with
// TLS, whose address is returned, and a peer.
func startTarget(b *testing.B) (server *process, tlsAddr string) {
	b.Helper()
	addrs := freeAddresses(b, 2)
	options := fmt.Sprintf(clusterOptions, addrs[0], addrs[0]+" "+liarsAddress, "async")
	return startNode(b, addrs[0], options, fmt.Sprintf(securedListener, addrs[1])), addrs[1]
}

// securedListener has no certificate: no handshake gets that far.
const securedListener = `%s {
			route {
				lock_guard
				tls
				lock
			}
		}`
