package election_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/client/locktest"
)

// These are the keys with which the replicas of shards(2) and shards(6) join the group "g".
const (
	groupOf1 = "g/spread-of-1-7b3a2d58"
	groupOf2 = "g/spread-of-2-bce40256"
	groupOf6 = "g/spread-of-6-9aa69310"
)

func shards(n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprint("shard/", i))
	}
	return keys
}

func newSpread(t *testing.T, locks *client.Client, keys []string, opts ...election.Option) *election.Spread {
	t.Helper()
	spread, err := election.NewSpread(locks, "g", keys, opts...)
	want(t, err, nil)
	return spread
}

// watchedReplica runs a spread, and records its work and its reports.
type watchedReplica struct {
	cancel context.CancelFunc
	// ended receives the result of Run.
	ended chan error

	mu sync.Mutex
	// tokens has the tokens of the work that runs, by key.
	tokens  map[string][]uint64
	starts  int
	reports []error
}

func untilTold(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

// slowToStop takes a minute to return after it was told to.
func slowToStop(ctx context.Context, _ string) error {
	<-ctx.Done()
	time.Sleep(time.Minute)
	return context.Cause(ctx)
}

// runReplica returns when the replica has had two intervals to take its keys.
func runReplica(t *testing.T, locks *client.Client, keys []string, work func(context.Context, string) error) *watchedReplica {
	ctx, cancel := context.WithCancel(t.Context())
	r := &watchedReplica{cancel: cancel, ended: make(chan error, 1), tokens: map[string][]uint64{}}
	spread := newSpread(t, locks, keys, election.WithErrorHandler(func(err error) {
		r.change(func() { r.reports = append(r.reports, err) })
	}))

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		r.ended <- spread.Run(ctx, func(ctx context.Context, key string) error {
			r.change(func() { r.tokens[key], r.starts = append(r.tokens[key], client.TokenFrom(ctx)), r.starts+1 })
			defer r.change(func() { r.tokens[key] = r.tokens[key][1:] })
			return work(ctx, key)
		})
	})
	time.Sleep(2*election.DefaultInterval + time.Millisecond)
	return r
}

func (r *watchedReplica) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// keys returns the keys of the running work in the order of its tokens.
func (r *watchedReplica) keys() (keys []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	byToken := map[uint64]string{}
	for key, tokens := range r.tokens {
		for _, token := range tokens {
			byToken[token] = key
		}
	}
	for _, token := range slices.Sorted(maps.Keys(byToken)) {
		keys = append(keys, byToken[token])
	}
	return keys
}

// wantState checks the number of running calls, of all calls so far and of reports. It returns the reports.
func (r *watchedReplica) wantState(t *testing.T, running, starts, reports int) []error {
	t.Helper()
	keys := r.keys()
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(keys) != running || r.starts != starts || len(r.reports) != reports || len(r.ended) > 0 {
		t.Fatalf("the replica works on %q after %d starts, has reported %v, and has ended: %t; want %d keys, %d starts and %d reports",
			keys, r.starts, r.reports, len(r.ended) > 0, running, starts, reports)
	}
	return slices.Clone(r.reports)
}

func wantHolders(t *testing.T, server *locktest.Server, key string, holders int) {
	t.Helper()
	if holder, err := server.NewClient().Holder(t.Context(), key); err != nil || holder.Holders != holders {
		t.Fatalf("%s is %s (%v), want %d holders", key, holder, err, holders)
	}
}

func TestNewSpreadRejectsBadInputWithoutAClient(t *testing.T) {
	t.Parallel()
	for message, c := range map[string]struct {
		group  string
		keys   []string
		option election.Option
	}{
		"the list of keys is empty":      {group: "g"},
		`"a" is listed twice`:            {group: "g", keys: []string{"a", "b", "a"}},
		"the spread has 257 keys":        {group: "g", keys: shards(257)},
		"keys[1]: ":                      {group: "g", keys: []string{"a", ""}},
		"must not contain NUL, CR or LF": {group: "g", keys: []string{"a\n"}},
		"the group is empty":             {keys: shards(1)},
		"invalid group":                  {group: strings.Repeat("g", 1020), keys: shards(1)},
		`spread "g": WithLease(0s)`:      {"g", shards(1), election.WithLease(0)},
	} {
		opts := []election.Option{election.WithNote("")}
		if c.option != nil {
			opts = append(opts, c.option)
		}
		if _, err := election.NewSpread(nil, c.group, c.keys, opts...); err == nil || !strings.Contains(err.Error(), message) {
			t.Errorf("got %v, want an error with %q", err, message)
		}
	}
	if err := newSpread(t, nil, shards(256)).Run(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "the work is nil") {
		t.Errorf("got %v, want an error about the work", err)
	}
}

func TestSpreadKeepsACopyOfItsKeys(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		keys := []string{"mine"}
		spread := newSpread(t, server.NewClient(), keys)
		keys[0] = "changed"
		defer spread.Start(t.Context(), untilTold)()
		time.Sleep(time.Second)
		wantHolders(t, server, "mine", 1)
	})
}

func TestDeployToALongerListServesEveryKey(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		var old []*watchedReplica
		for range 3 {
			old = append(old, runReplica(t, server.NewClient(), shards(16), untilTold))
		}
		first := runReplica(t, server.NewClient(), shards(32), untilTold)
		for _, key := range shards(32) {
			wantHolders(t, server, key, 1)
		}

		for _, r := range old {
			r.cancel()
		}
		runReplica(t, server.NewClient(), shards(32), untilTold).wantState(t, 16, 16, 0)
		if keys := first.keys(); len(keys) != 16 {
			t.Errorf("the first new replica has %q, want 16 keys", keys)
		}
	})
}

func TestTwoListsOfOneLengthAreBothServedWhole(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		blue := runReplica(t, server.NewClient(), []string{"blue/0", "blue/1"}, untilTold)
		green := runReplica(t, server.NewClient(), []string{"green/0", "green/1"}, untilTold)
		blue.wantState(t, 2, 2, 0)
		green.wantState(t, 2, 2, 0)
	})
}

func TestReplicasThatListTheirKeysInAnotherOrderShareThem(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		runReplica(t, server.NewClient(), []string{"a", "b"}, untilTold)
		runReplica(t, server.NewClient(), []string{"b", "a"}, untilTold).wantState(t, 1, 1, 0)
	})
}

func TestSurplusTakersWithoutAKeyGoFirstAndThenTheNewestLocks(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		server.Hold("shard/0")
		server.Hold("shard/1")
		r := runReplica(t, server.NewClient(), shards(6), untilTold)
		before := r.keys()

		for _, share := range []int{3, 2, 2, 2, 1} {
			server.Hold(groupOf6, client.Shared())
			time.Sleep(election.DefaultInterval)
			server.AwaitPoolWaiters(shards(6), 0)
			if got := r.keys(); !slices.Equal(got, before[:share]) {
				t.Fatalf("the replica has %q, want the oldest %d of %q", got, share, before)
			}
		}
		r.wantState(t, 1, 4, 0)
	})
}

func TestLostMembershipStopsNoWork(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		r := runReplica(t, server.NewClient(), shards(2), untilTold)
		server.Lose(groupOf2)
		time.Sleep(time.Minute)
		want(t, r.wantState(t, 2, 2, 1)[0], client.ErrLost)
		wantHolders(t, server, groupOf2, 1)
	})
}

func TestShortOutageKeepsTheShareAndIsReportedOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		r := runReplica(t, server.NewClient(), shards(2), untilTold)
		for outage := 1; outage <= 2; outage++ {
			server.Disconnect()
			time.Sleep(5 * time.Second)
			server.Reconnect()
			time.Sleep(time.Minute)
			want(t, r.wantState(t, 2, 2, outage)[0], client.ErrUnavailable)
		}
	})
}

func TestReplicaGivesBackAKeyOnWhichItsEarlierWorkStillRuns(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		locks := server.NewClient()
		r := runReplica(t, locks, shards(1), slowToStop)
		joined, _ := locks.Holder(t.Context(), groupOf1)
		server.Lose("shard/0")
		time.Sleep(30*time.Second + election.DefaultInterval/2)
		if member, err := locks.Holder(t.Context(), groupOf1); err != nil || member.Holders != 1 || member.Token != joined.Token {
			t.Errorf("the group has %s (%v), want the lone replica still with the token %d", member, err, joined.Token)
		}
		if err := r.wantState(t, 1, 1, 1)[0]; !strings.Contains(err.Error(), `"shard/0" has lost`) {
			t.Errorf("%q does not name the stuck key", err)
		}
		wantHolders(t, server, "shard/0", 0)
		if grants := locks.Stats().Acquired; grants < 30 {
			t.Errorf("the client has had %d grants, want one in each interval", grants)
		}

		time.Sleep(time.Minute)
		want(t, r.wantState(t, 1, 2, 2)[1], client.ErrLost)
	})
}

// neverStopping returns work that runs until the test ends.
func neverStopping(t *testing.T) func(context.Context, string) error {
	return func(context.Context, string) error {
		<-t.Context().Done()
		return nil
	}
}

// stepAside starts two replicas of six keys, and takes the oldest key from hung work of the first.
func stepAside(t *testing.T, server *locktest.Server) (sick, healthy *watchedReplica, finish func()) {
	var hangs atomic.Value
	finished, finish := context.WithCancel(t.Context())
	noticed := make(chan struct{})
	sick = runReplica(t, server.NewClient(), shards(6), func(ctx context.Context, key string) error {
		<-ctx.Done()
		if hangs.CompareAndSwap(key, "") {
			close(noticed)
			<-finished.Done()
		}
		return ctx.Err()
	})
	healthy = runReplica(t, server.NewClient(), shards(6), untilTold)

	key := sick.keys()[0]
	hangs.Store(key)
	server.Lose(key)
	<-noticed
	time.Sleep(3*election.DefaultInterval + time.Millisecond)
	if !slices.Contains(healthy.keys(), key) {
		t.Fatalf("the healthy replica has %q three intervals after the loss of %s", healthy.keys(), key)
	}
	return sick, healthy, finish
}

func TestStuckReplicaStepsAsideUntilItsWorkReturns(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		sick, healthy, finish := stepAside(t, server)
		time.Sleep(time.Minute)
		wantHolders(t, server, groupOf6, 1)
		healthy.wantState(t, 4, 4, 0)
		if err := sick.wantState(t, 3, 6, 1)[0]; !strings.Contains(err.Error(), fmt.Sprintf("%q has lost", sick.keys()[0])) {
			t.Errorf("%q does not name the stuck key", err)
		}

		finish()
		time.Sleep(3 * election.DefaultInterval)
		wantHolders(t, server, groupOf6, 2)
		healthy.wantState(t, 3, 4, 0)
		want(t, sick.wantState(t, 3, 7, 2)[1], client.ErrLost)
	})
}

func TestStuckReplicaJoinsAgainWhenItsLastPeerHasLeft(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		sick, healthy, _ := stepAside(t, server)
		healthy.cancel()
		time.Sleep(time.Minute)
		sick.wantState(t, 6, 9, 1)
		wantHolders(t, server, groupOf6, 1)

		// The key is still stuck, so the replica gives the next peer its share and steps aside, without a report.
		next := runReplica(t, server.NewClient(), shards(6), untilTold)
		time.Sleep(election.DefaultInterval)
		wantHolders(t, server, groupOf6, 1)
		next.wantState(t, 3, 3, 0)
		sick.wantState(t, 4, 9, 1)
	})
}

func TestReplicaThatHasSteppedAsideEndsWithoutFinishingItsPause(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		sick, _, finish := stepAside(t, server)
		time.Sleep(election.DefaultInterval / 2)
		stoppedAt := time.Now()
		sick.cancel()
		finish()
		want(t, <-sick.ended, context.Canceled)
		if took := time.Since(stoppedAt); took > 0 {
			t.Errorf("the replica ended after %s, want at once", took)
		}
	})
}

func TestReplicaThatHasSteppedAsideReplacesItsTakers(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		server.Hold(groupOf2, client.Shared())
		r := runReplica(t, server.NewClient(), shards(2), neverStopping(t))
		first := r.keys()[0]
		other := server.Hold(shards(2)[1-slices.Index(shards(2), first)])
		server.Lose(first)
		time.Sleep(time.Minute)
		wantHolders(t, server, groupOf2, 1)

		server.Hold(first)
		want(t, other.Release(t.Context()), nil)
		time.Sleep(election.DefaultInterval)
		r.wantState(t, 2, 2, 1)
	})
}

// A poll without an answer does not show that the group is empty.
func TestReplicaThatHasSteppedAsideStaysOutsideThroughAnOutage(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		locks := server.NewClient()
		runReplica(t, locks, shards(2), neverStopping(t))
		server.Lose("shard/0")
		time.Sleep(time.Minute)
		server.Hold(groupOf2, client.Shared())
		time.Sleep(time.Minute)
		wantHolders(t, server, groupOf2, 1)
		grants := locks.Stats().Acquired // Its share is shard/1, so a further grant can only be a membership.

		server.Disconnect(locks)
		time.Sleep(10 * time.Second)
		server.Reconnect(locks)
		time.Sleep(time.Minute)
		if joins := locks.Stats().Acquired - grants; joins != 0 {
			t.Errorf("the replica has joined its group %d times while its key was stuck", joins)
		}
	})
}

func TestReplicaThatHasSteppedAsideReportsAFurtherStuckKey(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		r := runReplica(t, server.NewClient(), shards(2), neverStopping(t))
		server.Lose("shard/0")
		time.Sleep(time.Minute)
		server.Hold(groupOf2, client.Shared())
		time.Sleep(time.Minute)
		r.wantState(t, 2, 2, 1)

		server.Hold("shard/0")
		server.Lose("shard/1")
		time.Sleep(time.Minute)
		r.wantState(t, 2, 2, 2)
	})
}

// Work that hangs after a loss must not make its replica give up a key that it still holds.
func TestWorkWithALostLockDoesNotCountTowardsTheShare(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		var told atomic.Int32
		r := runReplica(t, server.NewClient(), shards(2), func(ctx context.Context, key string) error {
			context.AfterFunc(ctx, func() { told.Add(1) })
			return slowToStop(ctx, key)
		})
		server.Lose(r.keys()[0])
		server.Hold(groupOf2, client.Shared())
		time.Sleep(10 * time.Second)
		if told.Load() != 1 {
			t.Errorf("%d calls were told to stop, want only the one that lost its lock", told.Load())
		}
	})
}

func TestWorkThatReturnsOrFailsNeverEndsTheReplica(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		results := make(chan error, 4)
		r := runReplica(t, server.NewClient(), shards(2), func(ctx context.Context, key string) error {
			if key == "shard/0" {
				return untilTold(ctx, key)
			}
			select {
			case err := <-results:
				return err
			case <-ctx.Done():
				return nil
			}
		})

		// These errors would end the replica, or pass for a handover, if they were about its own locks.
		failures := []error{client.ErrClosed, client.CodeDenied, context.Canceled}
		for _, result := range append(failures, nil) {
			results <- result
			time.Sleep(election.DefaultInterval)
		}
		for i, err := range r.wantState(t, 2, 6, 3) {
			want(t, err, failures[i])
			if !strings.Contains(err.Error(), `"shard/1"`) {
				t.Errorf("%q does not name the key", err)
			}
		}
	})
}

func TestFailureDuringAHandoverIsReported(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		failure := errors.New("no checkpoint")
		r := runReplica(t, server.NewClient(), shards(2), func(ctx context.Context, _ string) error {
			<-ctx.Done()
			return failure
		})
		runReplica(t, server.NewClient(), shards(2), untilTold)
		want(t, r.wantState(t, 1, 2, 1)[0], failure)
	})
}

// The next holder may have worked beside the cleanup, although the work itself reports no failure.
func TestLossDuringAHandoverIsReportedWithItsKey(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		r := runReplica(t, server.NewClient(), shards(2), slowToStop)
		runReplica(t, server.NewClient(), shards(2), untilTold)
		surplus := r.keys()[1]
		server.Lose(surplus)
		time.Sleep(time.Minute)

		err := r.wantState(t, 1, 2, 1)[0]
		want(t, err, client.ErrLost)
		if !strings.Contains(err.Error(), fmt.Sprintf("work on %q", surplus)) {
			t.Errorf("%q does not name the work on %s", err, surplus)
		}
	})
}

func TestCheckWithoutCancelPassesDuringAHandoverAndFailsAfterALoss(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		told := make(chan context.Context, 2)
		r := runReplica(t, server.NewClient(), shards(2), func(ctx context.Context, key string) error {
			context.AfterFunc(ctx, func() { told <- context.WithoutCancel(ctx) })
			return slowToStop(ctx, key)
		})
		server.Hold(groupOf2, client.Shared())
		batch := <-told
		want(t, client.Check(batch), nil)

		server.Lose(r.keys()[1])
		time.Sleep(20 * time.Second)
		want(t, client.Check(batch), client.ErrLost)
	})
}

func TestReplicaLeavesAtOnceAndReturnsAfterItsWork(t *testing.T) {
	for name, cause := range map[string]error{"cancelled": context.Canceled, "closed": client.ErrClosed} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, server *locktest.Server) {
				locks := server.NewClient()
				r := runReplica(t, locks, shards(2), slowToStop)
				if cause == client.ErrClosed {
					go func() { _ = locks.Close(context.Background()) }()
				} else {
					r.cancel()
				}

				time.Sleep(time.Second)
				wantHolders(t, server, groupOf2, 0)
				successor := runReplica(t, server.NewClient(), shards(2), untilTold)
				r.wantState(t, 2, 2, 0)
				successor.wantState(t, 0, 0, 0)

				want(t, <-r.ended, cause)
				time.Sleep(time.Millisecond)
				r.wantState(t, 0, 2, 0)
				successor.wantState(t, 2, 2, 0)
			})
		})
	}
}

func TestSpreadWithoutAHandlerLogsFailuresAndStartItsRefusal(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		var log strings.Builder
		locks := server.NewClient(client.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		fail := func(context.Context, string) error { return errors.New("no database") }

		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		want(t, newSpread(t, locks, shards(1)).Run(ctx, fail), context.DeadlineExceeded)
		stop := newSpread(t, locks, shards(1), election.WithLease(1000*time.Hour)).Start(t.Context(), fail)
		time.Sleep(time.Minute)
		stop()

		if strings.Count(log.String(), "no database") != 3 || strings.Count(log.String(), "leaves the spread") != 1 {
			t.Errorf("the log has %q, want three failures and one refusal", log.String())
		}
	})
}

func TestSpreadReportsOneErrorAtATime(t *testing.T) {
	t.Parallel()
	var inHandler, reports atomic.Int32
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	handler := election.WithErrorHandler(func(error) {
		if inHandler.Add(1) > 1 {
			t.Error("the handler runs twice at once")
		}
		time.Sleep(time.Millisecond)
		inHandler.Add(-1)
		if reports.Add(1) == 16 {
			cancel()
		}
	})
	spread := newSpread(t, locktest.New(t).NewClient(), shards(16), handler)
	want(t, spread.Run(ctx, func(context.Context, string) error { return errors.New("no database") }), context.Canceled)
}
