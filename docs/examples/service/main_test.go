package main

import (
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
	"github.com/caddylock/caddylock/test/leaks"
)

// TestMain adds the checks of this repository. Your tests do not need it.
func TestMain(m *testing.M) { leaks.Main(m) }

// stepTime is the length of a step, which ignores its context as a slow write would.
const stepTime = 2 * time.Second

// fleet is a lock server and a database that fails the test if two steps overlap on a key.
type fleet struct {
	*locktest.Server
	t *testing.T

	mu      sync.Mutex
	writers map[string]*replica
	tokens  map[string]uint64
	// steps counts the steps on shards by their tokens, without those whose context has ended.
	steps map[uint64]int
	log   strings.Builder
}

// inFleet runs a test in virtual time.
func inFleet(t *testing.T, test func(t *testing.T, f *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{Server: locktest.NewForEnv(t), t: t, writers: make(map[string]*replica), tokens: make(map[string]uint64)}
		f.steps = make(map[uint64]int)
		log.SetOutput(&f.log)
		t.Cleanup(func() { log.SetOutput(os.Stderr) })
		test(t, f)
	})
}

func (f *fleet) write(ctx context.Context, r *replica, key string, token uint64) {
	f.mu.Lock()
	if f.writers[key] != nil || token == 0 || token < f.tokens[key] {
		f.t.Errorf("%s: a step with the token %d overlaps or follows one with %d", key, token, f.tokens[key])
	}
	f.writers[key], f.tokens[key] = r, token
	f.mu.Unlock()

	time.Sleep(stepTime)
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.writers, key)
	if strings.HasPrefix(key, "billing/outbox/") && ctx.Err() == nil {
		f.steps[token]++
	}
}

// keysOf counts the keys with a prefix on which the replica works.
func (f *fleet) keysOf(r *replica, prefix string) (count int) {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	for key, writer := range f.writers {
		if writer == r && strings.HasPrefix(key, prefix) {
			count++
		}
	}
	return count
}

func (f *fleet) expectWork(r *replica, leads, shards int) {
	f.t.Helper()
	if gotLeads, gotShards := f.keysOf(r, "billing/scheduler"), f.keysOf(r, "billing/outbox/"); gotLeads != leads || gotShards != shards {
		f.t.Errorf("got %d schedulers and %d shards, want %d and %d", gotLeads, gotShards, leads, shards)
	}
}

// replica is one process of the service. It is also its own listener, because virtual time has no sockets.
type replica struct {
	t      *testing.T
	conns  chan net.Conn
	closed chan struct{}
	// stop is like SIGTERM, and returns the result of serve.
	stop func() error
}

func (f *fleet) startReplica() *replica {
	r := &replica{t: f.t, conns: make(chan net.Conn), closed: make(chan struct{})}
	ctx, cancel := context.WithCancelCause(context.Background())
	result := make(chan error)
	go func() {
		result <- serve(ctx, r, func(ctx context.Context, key string, token uint64) error {
			f.write(ctx, r, key, token)
			return nil
		})
	}()

	r.stop = sync.OnceValue(func() error {
		cancel(errors.New("terminated"))
		return <-result
	})
	f.t.Cleanup(func() { _ = r.stop() })
	time.Sleep(10 * time.Second) // The shards move.
	return r
}

func (r *replica) Accept() (net.Conn, error) {
	select {
	case conn := <-r.conns:
		return conn, nil
	case <-r.closed:
		return nil, net.ErrClosed
	}
}

func (r *replica) Close() error {
	close(r.closed)
	return nil
}

func (*replica) Addr() net.Addr { return new(net.TCPAddr) }

func (r *replica) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	r.conns <- theirs
	return ours, nil
}

// ship sends a request, and returns when the replica has begun with it. The channel gets the status.
func (r *replica) ship(order string) <-chan int {
	status := make(chan int, 1)
	go func() {
		defer close(status)
		caller := http.Client{Transport: &http.Transport{DialContext: r.dial, DisableKeepAlives: true}}
		request, _ := http.NewRequestWithContext(r.t.Context(), http.MethodPost, "http://replica.test/orders/"+order+"/ship", nil)
		response, err := caller.Do(request)
		if err != nil {
			r.t.Error(err)
			return
		}
		defer response.Body.Close()
		status <- response.StatusCode
	}()
	synctest.Wait()
	return status
}

func TestReplicasShareTheWorkAndHandItOverQuietly(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		blue := f.startReplica()
		f.expectWork(blue, 1, 16)
		green := f.startReplica()
		f.expectWork(blue, 1, 8)
		f.expectWork(green, 0, 8)

		if err := blue.stop(); err != nil {
			t.Error(err)
		}
		f.expectWork(blue, 0, 0)
		time.Sleep(5 * time.Second) // This is far less than a lease.
		f.expectWork(green, 1, 16)
		if f.log.Len() > 0 {
			t.Errorf("got the log %q, want none", &f.log)
		}
	})
}

func TestWorkStopsAtALossAndResumesWithANewToken(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		blue := f.startReplica()
		for _, key := range []string{"billing/scheduler", "billing/outbox/3"} {
			lost := f.tokenOf(key)
			f.Lose(key)
			time.Sleep(10 * time.Second)
			if f.tokenOf(key) == lost {
				t.Errorf("%s: the work goes on with its lost token", key)
			}
		}
		f.expectWork(blue, 1, 16)
	})
}

func TestHandoverFinishesEachBatch(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		blue, green := f.startReplica(), f.startReplica()
		if err := errors.Join(blue.stop(), green.stop()); err != nil {
			t.Error(err)
		}
		if len(f.steps) < 24 {
			t.Errorf("got %d terms, want the 16 of the first replica and 8 more", len(f.steps))
		}
		for token, steps := range f.steps {
			if steps%batchSize != 0 {
				t.Errorf("the term %d has ended within a batch, after %d steps", token, steps)
			}
		}
	})
}

func TestLossEndsABatchBeforeItsNextStep(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		steps := 0
		err := f.NewClient().Do(t.Context(), "shard", func(ctx context.Context) error {
			return relay(ctx, "shard", func(context.Context, string, uint64) error {
				steps++
				f.Lose("shard")
				<-ctx.Done()
				return nil
			})
		})
		if steps != 1 || !errors.Is(err, client.ErrLost) {
			t.Errorf("got %d steps and the error %v, want one step and a loss", steps, err)
		}
	})
}

func (f *fleet) tokenOf(key string) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.tokens[key]
}

func TestRequestsForOneOrderTakeTurns(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		blue, green := f.startReplica(), f.startReplica()
		first, second := blue.ship("42"), green.ship("042")
		if f.keysOf(blue, "billing/orders/") != 1 || f.keysOf(green, "billing/orders/") != 0 {
			t.Error("the second request does not wait for the first")
		}
		if got := []int{<-first, <-second}; !slices.Equal(got, []int{http.StatusNoContent, http.StatusNoContent}) {
			t.Errorf("got the statuses %d", got)
		}
	})
}

func TestRequestThatCannotShipSaysWhy(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		blue := f.startReplica()
		f.Hold("billing/orders/42")
		got := []int{<-blue.ship("x"), <-blue.ship("42")}
		f.Disconnect()
		got = append(got, <-blue.ship("43"))

		if want := []int{http.StatusBadRequest, http.StatusConflict, http.StatusServiceUnavailable}; !slices.Equal(got, want) {
			t.Errorf("got the statuses %d, want %d", got, want)
		}
	})
}

func TestShutdownFinishesTheRequestsAndFreesEveryKey(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		blue := f.startReplica()
		running, waiting := blue.ship("42"), blue.ship("42")
		if err := blue.stop(); err != nil {
			t.Error(err)
		}

		if got := []int{<-running, <-waiting}; !slices.Equal(got, []int{http.StatusNoContent, http.StatusNoContent}) {
			t.Errorf("got the statuses %d", got)
		}
		for _, key := range append(shardKeys(), "billing/scheduler", "billing/orders/42", "billing/outbox/spread-of-16-ba0039b7") {
			f.Hold(key) // It fails unless the key is free.
		}
	})
}
