package clustertest

import (
	"context"
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/client"
)

// queue is acquires that wait for one key, each of a client of its own.
type queue struct {
	t       *testing.T
	clients []*client.Client
	// granted tells whose turn it is, as soon as it is.
	granted chan int
}

// lineUp has clients wait for a key that somebody holds, one behind the other.
func lineUp(ctx context.Context, t *testing.T, addrs []string, key string, length int) *queue {
	t.Helper()
	q := &queue{t: t, granted: make(chan int, length)}
	for i := range length {
		waiter := NewClient(t, addrs...)
		q.clients = append(q.clients, waiter)
		go func() {
			if l, err := waiter.Acquire(ctx, key); err == nil {
				q.granted <- i
				_ = l.Release(ctx)
			}
		}()
		Eventually(t, func() error {
			status, err := waiter.Query(ctx, key)
			if err == nil && status.Waiters != i+1 {
				err = fmt.Errorf("%d wait, want %d", status.Waiters, i+1)
			}
			return err
		})
	}
	return q
}

// awaitReturn waits until every client has been served so often by the node that is
// active now that its acquire has long been asked for again there. A waiter that has
// not come back would be passed over.
func (q *queue) awaitReturn(ctx context.Context) {
	q.t.Helper()
	for i, c := range q.clients {
		for range enough {
			l, err := c.Acquire(ctx, fmt.Sprintf("own/%d", i))
			if err == nil {
				err = l.Release(ctx)
			}
			if err != nil {
				q.t.Fatal(err)
			}
		}
	}
}

// wantOrder wants the clients to be granted the key in the order in which they came.
func (q *queue) wantOrder(ctx context.Context) {
	q.t.Helper()
	for want := range q.clients {
		select {
		case got := <-q.granted:
			if got != want {
				q.t.Errorf("it is the turn of client %d, want %d", got, want)
			}
		case <-ctx.Done():
			q.t.Fatalf("client %d is never granted the key", want)
		}
	}
}

func TestProcessHandsOffAQueueInItsOrder(t *testing.T) {
	t.Parallel()
	cluster := Start(t, Config{})
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	lock, err := NewClient(t, cluster.Addrs()...).Acquire(ctx, "k")
	if err != nil {
		t.Fatal(err)
	}
	q := lineUp(ctx, t, cluster.Addrs(), "k", 10)
	cluster.Active().HandOff()
	q.awaitReturn(ctx)
	if err := lock.Release(ctx); err != nil {
		t.Error(err)
	}
	q.wantOrder(ctx)
}
