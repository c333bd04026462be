package hosttest

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/poll"
)

// Holder holds locks through a client, which finds the active node.
type Holder struct {
	t      *testing.T
	client *client.Client
	Locks  []*client.Lock
}

func HoldLocks(t *testing.T, nodes []*ClusterNode, count int) *Holder {
	t.Helper()
	h := &Holder{t: t, client: NewLockClient(t, nodes)}
	for range count {
		h.Acquire()
	}
	return h
}

// Acquire takes another key, and checks that its token is the greatest so far.
func (h *Holder) Acquire() {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), 20*time.Second)
	defer cancel()
	lock, err := h.client.Acquire(ctx, fmt.Sprint("key/", len(h.Locks)), client.WithLease(time.Hour))
	if err != nil {
		h.t.Fatal(err)
	}
	if last := len(h.Locks) - 1; last >= 0 && lock.Token() <= h.Locks[last].Token() {
		h.t.Errorf("got token %d after %d", lock.Token(), h.Locks[last].Token())
	}
	h.Locks = append(h.Locks, lock)
}

// ExpectHeldAt waits until a node has exactly the holder's locks.
func (h *Holder) ExpectHeldAt(n *ClusterNode) {
	h.t.Helper()
	poll.Until(h.t, fmt.Sprintf("%s has all %d locks", n.Addr, len(h.Locks)), func() bool {
		return n.Node.Stats().Held == len(h.Locks) && !slices.ContainsFunc(h.Locks, func(l *client.Lock) bool {
			held, _, _ := n.Node.Lock(l.Key())
			return held.Token != l.Token()
		})
	})
}
