package clustertest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/workload"
)

// queue is a set of clients that wait for the same key.
type queue struct {
	t       *testing.T
	clients []*client.Client
	// granted receives the index of each client when it gets the key.
	granted chan int
}

// enqueueWaiters queues length new clients, in order, for a key that is held.
func enqueueWaiters(ctx context.Context, t *testing.T, addrs []string, key string, length int) *queue {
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
		poll.UntilNil(t, func() error {
			status, err := waiter.Query(ctx, key)
			if err == nil && status.Waiters != i+1 {
				err = fmt.Errorf("got %d waiters, want %d", status.Waiters, i+1)
			}
			return err
		})
	}
	return q
}

// awaitReconnect lets every client complete so many calls on the current active node that it has
// certainly resent its acquire there. A disconnected waiter would be skipped.
func (q *queue) awaitReconnect(ctx context.Context) {
	q.t.Helper()
	for i, c := range q.clients {
		for range enoughGrants {
			if err := workload.ClientPair(c)(ctx, fmt.Sprintf("own/%d", i)); err != nil {
				q.t.Fatal(err)
			}
		}
	}
}

// wantOrder checks that the clients get the key in the order in which they queued.
func (q *queue) wantOrder(ctx context.Context) {
	q.t.Helper()
	for want := range q.clients {
		select {
		case got := <-q.granted:
			if got != want {
				q.t.Errorf("client %d got the key, want client %d", got, want)
			}
		case <-ctx.Done():
			q.t.Fatalf("client %d never got the key", want)
		}
	}
}

func TestProcessHandoffKeepsQueueOrder(t *testing.T) {
	effort.SkipUnlessFull(t, "keeps a cluster busy for seconds")
	t.Parallel()
	cluster := Start(t, Config{})
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	defer cancel()
	lock, err := NewClient(t, cluster.Addrs()...).Acquire(ctx, "k")
	if err != nil {
		t.Fatal(err)
	}
	q := enqueueWaiters(ctx, t, cluster.Addrs(), "k", 10)
	cluster.Active().HandOff()
	q.awaitReconnect(ctx)
	if err := lock.Release(ctx); err != nil {
		t.Error(err)
	}
	q.wantOrder(ctx)
}

func TestFullRestartKeepsLocksAndQueues(t *testing.T) {
	effort.SkipUnlessFull(t, "runs alone, and waits for the timeouts of real processes")
	// The last node to stop must run before the others give up waiting for it, so it starts first.
	for name, alone := range map[string]bool{"last stopped becomes active alone": true, "all at once": false} {
		t.Run(name, func(t *testing.T) {
			cluster := Start(t, Config{Options: "reconnect_grace 1m"})
			ctx, cancel := context.WithTimeout(t.Context(), Timeout)
			defer cancel()
			lock, err := NewClient(t, cluster.Addrs()...).Acquire(ctx, "k", client.WithLease(time.Hour))
			if err != nil {
				t.Fatal(err)
			}
			q := enqueueWaiters(ctx, t, cluster.Addrs(), "k", 5)
			for _, i := range []int{1, 0, 2} {
				cluster.Nodes[i].Stop()
			}
			last := cluster.Nodes[2]
			last.Start()
			poll.UntilNil(t, func() error {
				_, err := last.ask(Timeout, "P")
				return err
			})
			if alone {
				cluster.AwaitActive(last)
			}
			cluster.Nodes[0].Start()
			cluster.Nodes[1].Start()
			cluster.AwaitInSync()
			q.awaitReconnect(ctx)
			if err := lock.Release(ctx); err != nil {
				t.Error(err)
			}
			q.wantOrder(ctx)
		})
	}
}
