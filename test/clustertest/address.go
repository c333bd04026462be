package clustertest

import (
	"testing"

	"github.com/caddylock/caddylock/test/ports"
)

// FreeAddr reserves a loopback address until the test ends; see [ports.Free].
func FreeAddr(tb testing.TB) string {
	tb.Helper()
	return ports.Free(tb)
}
