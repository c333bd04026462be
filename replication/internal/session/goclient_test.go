package session_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/testnode"
)

// singleNode starts a node without a cluster configuration and connects the Go client to it.
func singleNode(t *testing.T) (*hosttest.ClusterNode, *client.Client) {
	t.Helper()
	n := hosttest.NewCluster(t, 1, nil)[0]
	n.Peers, n.Options = nil, testnode.Options()
	n.Start()
	c, err := client.New([]string{n.Addr}, n.ClientDialer())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(context.Background()); err != nil {
			t.Error(err)
		}
		n.Stop()
	})
	return n, c
}

// The second release needs virtual time. The client resends a release after a second without a reply,
// and then takes "not held" for the work of its first attempt.
func TestGoClientWorksWithNode(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		_, c := singleNode(t)
		l, err := c.Acquire(t.Context(), "a key")
		if err != nil {
			t.Fatal(err)
		}
		if s, err := c.Query(t.Context(), "a key"); err != nil || s.Token != l.Token() {
			t.Fatalf("Query = %+v, %v; want token %d", s, err, l.Token())
		}
		if _, err := c.TryAcquire(t.Context(), "a key"); !errors.Is(err, client.ErrTimeout) {
			t.Fatalf("second acquire: got %v, want ErrTimeout", err)
		}
		if err := l.Renew(t.Context(), time.Minute); err != nil {
			t.Fatal(err)
		}
		if err := l.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := c.Release(t.Context(), "a key", l.Token()); !errors.Is(err, client.ErrNotHeld) || errors.Is(err, client.ErrTaken) {
			t.Fatalf("second release: got %v, want ErrNotHeld", err)
		}
		if s, err := c.Query(t.Context(), "a key"); err != nil || s.Token != 0 {
			t.Fatalf("Query = %+v, %v; want a free key", s, err)
		}
	})
}

func TestOneHolderAtATimeWhileConnectionsDrop(t *testing.T) {
	t.Parallel()
	node, c := singleNode(t)
	var inside, last atomic.Int64
	var work sync.WaitGroup
	for i := range 20 {
		work.Go(func() {
			for round := range 20 {
				if i == 0 && round%5 == 4 {
					node.DropConns()
				}
				err := c.Do(t.Context(), "contended", func(ctx context.Context) error {
					defer inside.Add(-1)
					token := int64(client.TokenFrom(ctx))
					if n, before := inside.Add(1), last.Swap(token); n != 1 || before >= token {
						return fmt.Errorf("got %d holders and token %d, want 1 holder and a token above %d", n, token, before)
					}
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	work.Wait()
}

func TestLockSurvivesPlannedRestart(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		node, c := singleNode(t)
		l, err := c.Acquire(t.Context(), "kept")
		if err != nil {
			t.Fatal(err)
		}
		node.Stop()
		node.Start()
		if err := l.Renew(t.Context(), time.Minute); err != nil {
			t.Fatal(err)
		}
		if err := l.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}
