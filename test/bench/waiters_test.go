package bench

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"
)

const (
	waiterConns = 100
	waiterKeys  = 100
	// pingInterval is how often a client with waiters pings.
	pingInterval = 5 * time.Second
)

// BenchmarkParked measures the CPU time that ten thousand idle waiters cost. Each of 100
// connections waits for 100 keys and pings every five seconds. The baseline is the pings alone.
func BenchmarkParked(b *testing.B) {
	f := figures{}
	for b.Loop() {
		server := startServer(b)
		clients := dialLineConns(b, server.addr, waiterConns)
		f.add("pings-cpu-ms/s", cpuShare(b, server, func() { pingFor(b, clients, *window) }))
		queueWaiters(b, dialLineConns(b, server.addr, 1)[0], clients)
		f.add("cpu-ms/s", cpuShare(b, server, func() { pingFor(b, clients, *window) }))
		f.add("waiters", waiterConns*waiterKeys)
	}
	f.report(b)
}

// queueWaiters acquires the keys on holder, and queues every client for every key.
func queueWaiters(b *testing.B, holder *lineConn, clients []*lineConn) {
	b.Helper()
	var acquires bytes.Buffer
	for i := range waiterKeys {
		line := fmt.Sprintf("A 3600 3600 queued/%03d", i)
		check(b, holder.expect(line, "A "))
		acquires.WriteString(line + "\n")
	}
	for _, conn := range clients {
		if _, err := conn.Write(acquires.Bytes()); err != nil {
			b.Fatal(err)
		}
		pingOne(b, conn)
	}
	checkWaiters(b, holder)
}

// checkWaiters checks that every connection waits for every key.
func checkWaiters(b *testing.B, conn *lineConn) {
	b.Helper()
	for i := range waiterKeys {
		key := fmt.Sprintf("queued/%03d", i)
		reply, err := conn.ask("Q " + key)
		check(b, err)
		if !strings.HasSuffix(reply, fmt.Sprintf(" %d %s", waiterConns, key)) {
			b.Fatalf("query of %s: got %q, want %d waiters", key, reply, waiterConns)
		}
	}
}

// pingFor pings the clients in turn for d, each once per pingInterval.
func pingFor(b *testing.B, clients []*lineConn, d time.Duration) {
	b.Helper()
	turns := time.NewTicker(pingInterval / time.Duration(len(clients)))
	defer turns.Stop()
	end := time.Now().Add(d)
	for i := 0; time.Now().Before(end); i++ {
		<-turns.C
		pingOne(b, clients[i%len(clients)])
	}
}

func pingOne(b *testing.B, conn *lineConn) {
	b.Helper()
	check(b, conn.expect("P", "P"))
}

// cpuShare returns the server's CPU milliseconds per second while wait runs.
func cpuShare(b *testing.B, server *process, wait func()) float64 {
	b.Helper()
	before, start := cpuTime(b, server.pid()), time.Now()
	wait()
	return millis(cpuTime(b, server.pid())-before) / time.Since(start).Seconds()
}
