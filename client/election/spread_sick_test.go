package election_test

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/test/poll"
)

// These tests check in random groups that a sick replica costs only its own share.

const (
	// sureLease is how long a crashed replica stays a member at least, because it renews twelve times in a lease.
	sureLease = randomLease * 11 / 12
	// instant covers the nanoseconds for which the fake server sleeps.
	instant = time.Millisecond
)

// eachEvenGroup runs a test on groups of two to five replicas, whose polls and renewals have random phases.
func eachEvenGroup(t *testing.T, test func(*testing.T, *randomGroup)) {
	eachRandomGroup(t, func(t *testing.T, g *randomGroup) {
		for range 2 + g.random.IntN(4) {
			g.members = append(g.members, g.start())
			time.Sleep(g.below(2 * time.Second))
		}
		g.settle()
		test(t, g)
	})
}

// below returns a random number of milliseconds.
func (g *randomGroup) below(limit time.Duration) time.Duration {
	return time.Duration(g.random.Int64N(limit.Milliseconds())) * time.Millisecond
}

// anyWorker returns a random key and its replica. If that key is moving, it waits for the next worker.
func (g *randomGroup) anyWorker() (key string, r *randomReplica) {
	key = g.keys[g.random.IntN(len(g.keys))]
	poll.Until(g.t, key+" has a worker", func() bool {
		synctest.Wait()
		g.locked(func() {
			if w := g.workers[key]; w != nil && !w.told {
				r = w.replica
			}
		})
		return r != nil
	})
	return key, r
}

// remove takes a replica from the members.
func (g *randomGroup) remove(r *randomReplica) {
	g.members = slices.DeleteFunc(g.members, func(member *randomReplica) bool { return member == r })
}

// crash ends a replica's work and connection at once. Its locks stay until their leases end.
func (g *randomGroup) crash(r *randomReplica) {
	g.server.Disconnect(r.locks)
	g.locked(func() {
		r.crashed = true
		for key, w := range g.workers {
			if w.replica == r {
				g.dismiss(key, w)
			}
		}
	})
	r.cancel()
}

// crashLoop crashes and restarts a replica for at least the given time. It returns the last restart, which still runs.
func (g *randomGroup) crashLoop(r *randomReplica, length, longestPeriod time.Duration) *randomReplica {
	for began := time.Now(); time.Since(began) < length; {
		g.crash(r)
		period := longestPeriod/2 + g.below(longestPeriod/2)
		downtime := g.below(period)
		time.Sleep(downtime)
		r = g.startAs(r.name)
		time.Sleep(period - downtime)
	}
	return r
}

// hang keeps the current work on some keys from returning when it is told to stop, until wake is called.
func (g *randomGroup) hang(keys ...string) (wake func()) {
	hang := make(chan struct{})
	g.locked(func() {
		for _, key := range keys {
			g.workers[key].hang = hang
		}
	})
	return func() { close(hang) }
}

// takeFromHungWork makes the work on a key hang, and releases the key by force. Its holder notices at once, but a
// waiting taker can be faster still, so the old worker is dismissed first.
func (g *randomGroup) takeFromHungWork(key string) (wake func()) {
	wake = g.hang(key)
	g.locked(func() { g.dismiss(key, g.workers[key]) })
	g.server.Lose(key)
	return wake
}

// fail makes the running and all later work on some keys fail, until mend is called.
func (g *randomGroup) fail(keys ...string) (mend func()) {
	g.locked(func() {
		g.fails = func(key string) bool { return slices.Contains(keys, key) }
		for _, key := range keys {
			close(g.workers[key].failure)
		}
	})
	return func() { g.locked(func() { g.fails = nil }) }
}

// wantGaps checks that only the given keys have lacked a worker since its last call, each for at most limit.
func (g *randomGroup) wantGaps(limit time.Duration, keys ...string) {
	g.t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	for key, since := range g.idleSince {
		g.gaps[key] = max(g.gaps[key], time.Since(since))
	}
	for key, gap := range g.gaps {
		if !slices.Contains(keys, key) || gap > limit+instant {
			g.t.Fatalf("these keys had no worker: %v; want only %q, for at most %s", g.gaps, keys, limit)
		}
	}
	clear(g.gaps)
}

func (g *randomGroup) reports() (sum int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range g.members {
		sum += r.reports
	}
	return sum
}

// waiters returns the number of takers that wait for a key.
func (g *randomGroup) waiters() int {
	status, err := g.members[0].locks.Query(g.t.Context(), g.keys[0])
	want(g.t, err, nil)
	return status.Waiters
}

func TestCrashLoopCostsOnlyTheFirstShareForOneLease(t *testing.T) {
	eachEvenGroup(t, func(t *testing.T, g *randomGroup) {
		for _, longestPeriod := range []time.Duration{2 * time.Second, sureLease} {
			_, sick := g.anyWorker()
			share := g.keysOf(sick)
			g.remove(sick)

			sick = g.crashLoop(sick, 3*randomLease, longestPeriod)
			g.wantGaps(randomLease, share...)

			// The last restart stays up, and gets its share.
			g.members = append(g.members, sick)
			if moves, fewest := g.settle(), len(share)+len(g.keys)/len(g.members); moves != fewest {
				t.Fatalf("the crashes and the recovery moved %d keys, want %d", moves, fewest)
			}
		}
	})
}

// The youngest member is then a healthy one, so only its name gives the restart away.
func TestJoinDuringACrashLoopGivesTheRestartNoKey(t *testing.T) {
	eachEvenGroup(t, func(t *testing.T, g *randomGroup) {
		_, sick := g.anyWorker()
		g.remove(sick)
		for range 3 {
			g.crash(sick)
			time.Sleep(election.DefaultInterval / 2)
			sick = g.startAs(sick.name)
			time.Sleep(election.DefaultInterval / 2)
			g.members = append(g.members, g.start())
			time.Sleep(sureLease - election.DefaultInterval - g.below(election.DefaultInterval))
			if keys := g.keysOf(sick); len(keys) > 0 {
				t.Fatalf("the restart is about to take %q to its death", keys)
			}
		}
		g.crash(sick)
		g.settle()
	})
}

func TestKeyTakenFromHungWorkHasAWorkerWithinThreeIntervals(t *testing.T) {
	eachEvenGroup(t, func(_ *testing.T, g *randomGroup) {
		for range 3 {
			key, _ := g.anyWorker()
			wake := g.hang(key)
			g.server.Lose(key)
			time.Sleep(3*election.DefaultInterval + g.below(2*randomLease))
			g.wantGaps(3*election.DefaultInterval, key)

			wake()
			g.settle()
		}
	})
}

// Several replicas are stuck at once, some on several keys, while others join again and one keeps crashing.
func TestOneHealthyReplicaSufficesBesideHungWorkAndACrashLoop(t *testing.T) {
	eachEvenGroup(t, func(_ *testing.T, g *randomGroup) {
		healthy, sick := g.members[g.random.IntN(len(g.members))], g.start()
		time.Sleep(randomLease)
		sick = g.crashLoop(sick, randomLease, sureLease)
		g.wantGaps(randomLease, g.keys...)

		var wakes []func()
		for range 6 {
			if len(wakes) > 0 && g.random.IntN(3) == 0 {
				wakes[0]()
				wakes = wakes[1:]
			} else if key, r := g.anyWorker(); r != healthy {
				wakes = append(wakes, g.takeFromHungWork(key))
			}
			sick = g.crashLoop(sick, randomLease, sureLease)
			g.wantGaps(3*election.DefaultInterval, g.keys...)
		}

		for _, wake := range wakes {
			wake()
		}
		g.crash(sick)
		g.settle()
	})
}

func TestReplicaThatReturnsWithHungWorkLeavesNoKeyUnserved(t *testing.T) {
	eachEvenGroup(t, func(_ *testing.T, g *randomGroup) {
		_, sick := g.anyWorker()
		wake := g.hang(g.keysOf(sick)...)
		g.remove(sick)
		g.server.Disconnect(sick.locks)
		g.settle()

		// It takes keys back as a new member, and finds its old work on some of them.
		g.server.Reconnect(sick.locks)
		time.Sleep(3 * randomLease)
		g.wantGaps(3*election.DefaultInterval, g.keys...)

		wake()
		g.members = append(g.members, sick)
		g.settle()
	})
}

func TestStuckReplicaServesAllOtherKeysAfterItsLastPeerHasStopped(t *testing.T) {
	eachEvenGroup(t, func(t *testing.T, g *randomGroup) {
		key, stuck := g.anyWorker()
		wake := g.takeFromHungWork(key)
		time.Sleep(randomLease)

		g.remove(stuck)
		for _, peer := range g.members {
			peer.cancel()
		}
		g.members = []*randomReplica{stuck}
		time.Sleep(randomLease)
		if served := g.keysOf(stuck); len(served) != len(g.keys)-1 {
			t.Fatalf("the stuck replica serves %q, want all %d keys but %s", served, len(g.keys), key)
		}

		wake()
		g.settle()
	})
}

// To the server, a takeover looks the same: all replicas are away, and return one by one.
func TestBriefOutageMovesNoKeyAndStartsNoTaker(t *testing.T) {
	eachEvenGroup(t, func(t *testing.T, g *randomGroup) {
		for range 3 {
			g.server.Disconnect()
			time.Sleep(g.below(3 * time.Second))

			g.random.Shuffle(len(g.members), func(i, j int) { g.members[i], g.members[j] = g.members[j], g.members[i] })
			for _, r := range g.members {
				g.server.Reconnect(r.locks)
				time.Sleep(2 * time.Second / time.Duration(len(g.members)))
				if waiters := g.waiters(); waiters > 0 {
					t.Fatalf("%d needless takers wait for a key", waiters)
				}
			}
			if moves := g.settle(); moves > 0 {
				t.Fatalf("the outage moved %d keys", moves)
			}
		}
	})
}

// The others want the keys of a replica that is away, but its locks protect them.
func TestReplicaThatIsBrieflyCutOffKeepsItsKeys(t *testing.T) {
	eachEvenGroup(t, func(t *testing.T, g *randomGroup) {
		for range 3 {
			_, r := g.anyWorker()
			g.server.Disconnect(r.locks)
			time.Sleep(g.below(3 * time.Second))
			g.server.Reconnect(r.locks)
			if moves := g.settle(); moves > 0 {
				t.Fatalf("the outage moved %d keys", moves)
			}
		}
	})
}

func TestEveryReplicaHasItsShareAnIntervalAfterADatabaseOutage(t *testing.T) {
	eachEvenGroup(t, func(t *testing.T, g *randomGroup) {
		loads := func() map[*randomReplica]int {
			loads := map[*randomReplica]int{}
			for _, r := range g.members {
				loads[r] = g.load(r)
			}
			return loads
		}
		before := loads()

		mend := g.fail(g.keys...)
		time.Sleep(2*randomLease + g.below(randomLease))
		mend()
		time.Sleep(election.DefaultInterval + instant)
		if after := loads(); !maps.Equal(after, before) {
			t.Fatalf("the replicas' loads are %v, want %v as before", after, before)
		}
	})
}

func TestKeyWhoseWorkAlwaysFailsCostsOneErrorInEachInterval(t *testing.T) {
	eachEvenGroup(t, func(t *testing.T, g *randomGroup) {
		const intervals = 20
		key, _ := g.anyWorker()
		g.fail(key)
		time.Sleep(intervals * election.DefaultInterval)

		g.wantGaps(intervals*election.DefaultInterval, key)
		if reports := g.reports(); reports < intervals || reports > intervals+1 {
			t.Fatalf("the replicas reported %d errors in %d intervals", reports, intervals)
		}
	})
}
