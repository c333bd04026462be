package eventloop

import (
	"fmt"
	"os"
	"testing"

	"github.com/caddylock/caddylock/test/leaks"
)

// TestMain also fails if the first loop remembers a socket after all tests have closed theirs.
func TestMain(m *testing.M) {
	code := leaks.Run(m)
	if l := loops.start(); l != nil {
		l.mu.Lock()
		if len(l.sockets)+len(l.priority) > 0 {
			fmt.Fprintf(os.Stderr, "FAIL: a loop still has %d watched and %d priority sockets\n", len(l.sockets), len(l.priority))
			code = 1
		}
		l.mu.Unlock()
	}
	os.Exit(code)
}
