package bench

import (
	"fmt"
	"testing"
)

// BenchmarkNeighbour measures how a misbehaving client affects a normal client with one request in
// flight. Each case has its own server, and alternates slices with and without the disturbance.
//
// p99-ratio is the client's p99 with the disturbance over its p99 without. The disturbing process
// also competes for the cores. echo-p99-ratio shows that effect alone, on an undisturbed echo
// server.
func BenchmarkNeighbour(b *testing.B) {
	for i := range neighbours {
		b.Run(neighbours[i].name, func(b *testing.B) { benchmarkNeighbour(b, &neighbours[i]) })
	}
}

// neighbour is a misbehaving client.
type neighbour struct {
	name string
	// useTLS reports whether it connects to the TLS listener.
	useTLS  bool
	disturb disturbance
}

var neighbours = []neighbour{
	{"unread-replies", false, leaveRepliesUnread},
	{"half-lines", false, dribble(halfLine)},
	{"endless-lines", false, sendEndlessLines},
	{"silence", false, staySilent},
	{"new-connections", false, churnConnections},
	{"half-handshakes", true, dribble(halfHandshake)},
	{"waiters", false, floodWithWaiters},
	{"lying-peer", false, sendEmptyFrames},
}

func benchmarkNeighbour(b *testing.B, n *neighbour) {
	f := figures{}
	for b.Loop() {
		server, tlsAddr := startTarget(b)
		addr := server.addr
		if n.useTLS {
			addr = tlsAddr
		}
		disturber := startDisturber(b, n, addr)
		echo := startEcho(b)
		onServer, onEcho := openGenerator(b, server, 1, 1), openGenerator(b, echo, 1, 1)
		for range *rounds {
			// Discard one round, in which the server recovers from its start or the last
			// disturbance.
			oneRound(onEcho.runPairs, onServer.runPairs, *sliceLength)
			alone := oneRound(onEcho.runPairs, onServer.runPairs, *sliceLength)
			disturber.toggle()
			disturbed := oneRound(onEcho.runPairs, onServer.runPairs, *sliceLength)
			for unit, count := range disturber.toggle() {
				f.add(unit, float64(count))
			}
			f.addNeighbour(alone, disturbed)
		}
	}
	f.report(b)
}

// addNeighbour adds the latencies without and with a disturbance, and their ratios.
func (f figures) addNeighbour(alone, disturbed round) {
	p99 := func(s *sample) float64 { return float64(s.latency.Quantile(0.99)) }
	f.micros("p99-alone-µs", alone.server.latency.Quantile(0.99))
	f.micros("p99-µs", disturbed.server.latency.Quantile(0.99))
	f.add("p99-ratio", p99(disturbed.server)/p99(alone.server))
	f.add("echo-p99-ratio", p99(disturbed.base)/p99(alone.base))
}

// startTarget starts a server with the TLS listener and the peer that some disturbances need.
func startTarget(b *testing.B) (server *process, tlsAddr string) {
	b.Helper()
	addrs := freeAddresses(b, 2)
	options := fmt.Sprintf(clusterOptions, addrs[0], addrs[0]+" "+badPeerAddr, "async")
	return startNode(b, addrs[0], options, fmt.Sprintf(tlsListener, addrs[1])), addrs[1]
}

// tlsListener needs no certificate, because no handshake gets that far.
const tlsListener = `%s {
			route {
				lock_guard
				tls
				lock
			}
		}`
