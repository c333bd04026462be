package eventloop

import (
	"fmt"
	"os"
	"testing"

	"github.com/caddylock/caddylock/test/leaks"
)

// TestMain also fails if a loop remembers a socket after all tests have closed theirs.
func TestMain(m *testing.M) {
	code := leaks.Run(m)
	loops.Lock()
	for _, l := range loops.all {
		l.mu.Lock()
		if l.members.Load() != 0 || len(l.sockets)+len(l.priority) > 0 {
			fmt.Fprintf(os.Stderr, "FAIL: a loop still has %d members, %d watched and %d priority sockets\n", l.members.Load(), len(l.sockets), len(l.priority))
			code = 1
		}
		l.mu.Unlock()
	}
	loops.Unlock()
	os.Exit(code)
}
