package compat

import (
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// seedLocks acquires the key "held" as a known identity and queues two waiters for it. It also
// acquires a key that is not valid UTF-8.
func seedLocks(t *testing.T, n *clustertest.Node) {
	t.Helper()
	holder, waiter, plain := nodetest.Dial(t, n.Addr), nodetest.Dial(t, n.Addr), nodetest.Dial(t, n.Addr)
	holder.Call("H holder.......... 1 " + accessToken)
	holder.Call("A#1 600 0 held")
	holder.Call("A#2 600 0 \xff")
	waiter.Call("H waiter.......... 1")
	waiter.Send("A#1 600 2000000000 held") // The recorded wait must last for years.
	plain.Send("A 600 0 held")
	poll.UntilNil(t, func() error {
		if status := nodetest.Dial(t, n.Addr).Call("Q held"); !strings.HasSuffix(status, " 2 held") {
			return fmt.Errorf("got %q, want two waiters", status)
		}
		return nil
	})
}

// seedSharedLocks fills the semaphore "pool/a" and queues a reader for it. Two readers hold "pool/b".
func seedSharedLocks(t *testing.T, n *clustertest.Node) {
	t.Helper()
	holder, waiter := nodetest.Dial(t, n.Addr), nodetest.Dial(t, n.Addr)
	holder.Call("H job.host.aaaaaaaaaaaaaaaaaaaaaa 1 " + accessToken)
	for _, request := range []string{"A#1 600/2 0 pool/a", "A#2 600/3 0 pool/a", "A#3 600/* 0 pool/b", "A#4 600/* 0 pool/b"} {
		holder.Call(request)
	}
	waiter.Call("H reader.host.aaaaaaaaaaaaaaaaaaaaaa 1")
	waiter.Send("A#1 600/* 2000000000 pool/a")
	poll.UntilNil(t, func() error {
		if status := holder.Call("Q pool/a"); !strings.HasSuffix(status, " 1 pool/a") {
			return fmt.Errorf("got %q, want a waiter", status)
		}
		return nil
	})
}
