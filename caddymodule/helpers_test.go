package caddymodule

import (
	"crypto/sha256"
	"encoding/hex"
	"net"
	"os"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/test/nodetest"
)

// testTimeout only ends a test that hangs. It does not assert any timing.
const testTimeout = 30 * time.Second

// dialTimeout limits one connection attempt.
const dialTimeout = testTimeout / 4

// wantLocks checks that the client can acquire, query and release a lock.
func wantLocks(c *nodetest.Caller) {
	token := c.Acquire("30", "orders/42")
	c.ExpectHolder(token, "orders/42")
	c.Release(token, "orders/42")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// bubble runs a test in virtual time on one core, so the test must not be parallel. The race
// detector crashes when two cores run timers of one bubble: https://github.com/golang/go/issues/78156
func bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, test)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func closeAll(conns []net.Conn) {
	for _, conn := range conns {
		_ = conn.Close()
	}
}

func hashOf(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// portOf returns the port of an address, with its colon.
func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return ":" + port
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	return string(data)
}
