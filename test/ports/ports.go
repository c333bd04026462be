// Package ports reserves loopback addresses for tests that must know an address before
// a server listens there, or that restart a server at its address.
//
// Listening at port 0 and closing the listener does not reserve anything: the system may
// give the same port to the next listener or connection.
package ports

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// The ports, and the markers above them, are below the range from which systems choose.
const (
	first = 10_000
	count = 10_000
	// The last ports of the range belong to Fixed.
	fixed = 3
)

// fixedTimeout is how long Fixed waits for another process to give up its ports.
const fixedTimeout = 3 * time.Minute

// fixedTurn is held by the test of this process that has the ports of Fixed. The wait for it has no
// timeout, because the queue grows with each recorded release, and is no sign of a stuck port.
var fixedTurn sync.Mutex

// next cycles through the ports, so that a late client of one test does not reach the server of the
// next test.
var next atomic.Uint32

func init() { next.Store(rand.Uint32N(count)) }

// Free returns a loopback address without a listener. Until the test ends, Free gives the
// address to no other test, in this process or in another.
func Free(tb testing.TB) string {
	tb.Helper()
	var err error
	for range count {
		port := first + next.Add(1)%(count-fixed)
		if err = reserve(tb, port); err == nil {
			return address(port)
		}
	}
	tb.Fatalf("no port is free: %v", err)
	return ""
}

// FreeWithOffset is like [Free], and also reserves the port that is offset above.
func FreeWithOffset(tb testing.TB, offset uint32) string {
	tb.Helper()
	for range count {
		port := first + next.Add(1)%(count-fixed-offset)
		if reserve(tb, port) == nil && reserve(tb, port+offset) == nil {
			return address(port)
		}
	}
	tb.Fatal("no two ports are free")
	return ""
}

// Fixed returns the same three addresses in every run, for stored data that names its nodes. It
// waits until no other test has them.
func Fixed(tb testing.TB) (addrs []string) {
	tb.Helper()
	fixedTurn.Lock()
	tb.Cleanup(fixedTurn.Unlock) // It runs after the markers have closed.

	deadline := time.Now().Add(fixedTimeout)
	for port := uint32(first + count - fixed); port < first+count; port++ {
		for err := reserve(tb, port); err != nil; err = reserve(tb, port) {
			if time.Now().After(deadline) {
				tb.Fatalf("port %d stays in use: %v", port, err)
			}
			time.Sleep(50 * time.Millisecond)
		}
		addrs = append(addrs, address(port))
	}
	return addrs
}

// reserve binds the port's marker, a UDP socket that the system also frees after a crash.
// The marker has another number because an HTTP/3 server binds its port for UDP, too.
func reserve(tb testing.TB, port uint32) error {
	marker, err := net.ListenPacket("udp", address(port+count))
	if err != nil {
		return err
	}
	if err := probe(address(port)); err != nil {
		_ = marker.Close()
		return err
	}
	tb.Cleanup(func() { _ = marker.Close() })
	return nil
}

// probe returns an error if a server could not listen at addr.
func probe(addr string) error {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	return listener.Close()
}

func address(port uint32) string { return fmt.Sprintf("127.0.0.1:%d", port) }
