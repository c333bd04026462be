package replication

import (
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/peer"
)

// newTokens returns a counter and the number of times that it reported being nearly full.
func newTokens(generation uint64, now time.Time) (c *tokenCounter, announced *int) {
	announced = new(int)
	c = &tokenCounter{onNearlyFull: func() { *announced++ }}
	c.start(generation, now, 0)
	return c, announced
}

func TestTokensGrowWithinGeneration(t *testing.T) {
	t.Parallel()
	c, announced := newTokens(1796097600, time.Unix(0, 0))
	before := uint64(0)
	for range 1000 {
		token := c.Next()
		if token <= before || lockcore.TokenGeneration(token) != 1796097600 {
			t.Fatalf("got token %d, want more than %d in the same generation", token, before)
		}
		before = token
	}
	if *announced > 0 {
		t.Error("a new counter reported being nearly full")
	}
}

func TestFullCounterCarriesIntoNextGeneration(t *testing.T) {
	t.Parallel()
	c, announced := newTokens(5, time.Unix(0, 0))
	c.packed.Store(5<<lockcore.CounterBits | nearlyFull - 1)
	c.Next()
	c.packed.Store(5<<lockcore.CounterBits | counterMask - 1)
	last, first := c.Next(), c.Next()
	if last != lockcore.Token(5, 0, counterMask) || first != lockcore.Token(6, 0, 0) {
		t.Errorf("got %d and %d, want the last token of generation 5 and the first of 6", last, first)
	}
	if *announced != 1 || c.generation() != 6 {
		t.Errorf("got %d announcements and generation %d, want 1 and 6", *announced, c.generation())
	}
}

func TestGreatestTokenFitsInt64(t *testing.T) {
	t.Parallel()
	c, _ := newTokens(lockcore.MaxGeneration, time.Unix(0, 0))
	c.place.Store(lockcore.MaxPlaces - 1)
	c.packed.Store(lockcore.MaxGeneration<<lockcore.CounterBits | counterMask - 1)
	if token := c.Next(); token != wire.MaxToken {
		t.Errorf("the greatest token is %d, want %d", token, uint64(wire.MaxToken))
	}
}

func TestTokenContainsNodePlace(t *testing.T) {
	t.Parallel()
	c, _ := newTokens(7, time.Unix(0, 0))
	c.place.Store(3)
	if token := c.Next(); token != lockcore.Token(7, 3, 1) {
		t.Errorf("got token %d, want generation 7, place 3, counter 1", token)
	}
}

// A node that has lost its storage can rely only on the clock.
func TestRestartWithinSecondIssuesGreaterTokens(t *testing.T) {
	t.Parallel()
	before := uint64(0)
	for millis := range int64(1000) {
		c, _ := newTokens(7, time.UnixMilli(millis))
		for range 100 {
			token := c.Next()
			if token <= before || lockcore.TokenGeneration(token) != 7 {
				t.Fatalf("at %d ms: got token %d, want more than %d", millis, token, before)
			}
			before = token
		}
	}
}

func TestConcurrentTokensAreUnique(t *testing.T) {
	t.Parallel()
	const askers, each = 8, 20_000
	c := &tokenCounter{onNearlyFull: func() {}}
	c.packed.Store(9<<lockcore.CounterBits | counterMask - askers*each/2)
	issued := make([][]uint64, askers)
	var asking sync.WaitGroup
	for i := range issued {
		asking.Go(func() {
			for range each {
				issued[i] = append(issued[i], c.Next())
			}
		})
	}
	asking.Wait()
	for _, tokens := range issued {
		if !slices.IsSorted(tokens) {
			t.Error("the tokens of one goroutine do not increase")
		}
	}
	all := slices.Concat(issued...)
	slices.Sort(all)
	if len(slices.Compact(all)) != askers*each {
		t.Error("a token was issued twice")
	}
}

// Otherwise it would never announce the next generation.
func TestCounterStartsBelowNearlyFull(t *testing.T) {
	t.Parallel()
	c, _ := newTokens(1, time.Unix(0, int64(time.Second)-1))
	if start := c.packed.Load() & counterMask; start >= nearlyFull {
		t.Errorf("the counter starts at %d, want less than %d", start, uint64(nearlyFull))
	}
}

func TestNextGenerationIsStoredBeforeUse(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		generation := h.node.tokens.generation()
		mustBeStored(t, h, generation)
		newest := nearlyFillCounter(t, h)
		synctest.Wait()
		mustBeStored(t, h, generation+1)
		newest = carry(t, h, newest)
		if h.node.tokens.generation() != generation+1 {
			t.Error("the counter did not carry")
		}
		h.kill()
		h.start()
		greaterToken(t, h, newest)
	})
}

func TestStoringNextGenerationIsRetried(t *testing.T) {
	t.Parallel()
	for _, f := range []fault{fails, hangs} {
		bubble(t, func(t *testing.T) {
			h := startedHost(t)
			h.storage.breakAt("store", "generation", f)
			newest := carry(t, h, nearlyFillCounter(t, h))
			time.Sleep(storageTimeout)
			h.storage.repair()
			time.Sleep(boundRetry)
			synctest.Wait()
			mustBeStored(t, h, h.node.tokens.generation()+1)
			h.kill()
			h.start()
			greaterToken(t, h, newest)
		})
	}
}

func TestStopAfterCarryLosesNoLock(t *testing.T) {
	t.Parallel()
	for range 50 {
		h := startedHost(t)
		p := h.connect()
		h.node.tokens.packed.Store(h.node.tokens.generation()<<lockcore.CounterBits | nearlyFull - 1)
		p.acquire("30", "x")
		h.node.tokens.packed.Store(h.node.tokens.generation()<<lockcore.CounterBits | counterMask)
		p.acquire("30", "y")
		p.hangUp()
		if err := h.stop(); err != nil {
			t.Fatal(err)
		}
		h.start()
		if held, _ := h.count(); held != 2 {
			t.Fatalf("%d locks are held after the restart, want 2", held)
		}
		h.kill()
	}
}

// nearlyFillCounter issues and returns the token that announces the next generation.
func nearlyFillCounter(t *testing.T, h *host) uint64 {
	t.Helper()
	h.node.tokens.packed.Store(h.node.tokens.generation()<<lockcore.CounterBits | nearlyFull - 1)
	return greaterToken(t, h, 0)
}

// carry exhausts the generation and returns the first token of the next one.
func carry(t *testing.T, h *host, newest uint64) uint64 {
	t.Helper()
	h.node.tokens.packed.Store(h.node.tokens.generation()<<lockcore.CounterBits | counterMask)
	return greaterToken(t, h, newest)
}

func mustBeStored(t *testing.T, h *host, bound uint64) {
	t.Helper()
	if got := h.storage.get("generation"); got != strconv.FormatUint(bound, 10) {
		t.Errorf("got stored generation %s, want %d", got, bound)
	}
}

func TestLimitHoldsUnderConcurrency(t *testing.T) {
	t.Parallel()
	var q nodeQuota
	q.max.Store(10)
	var taking sync.WaitGroup
	for range 8 {
		taking.Go(func() {
			for range 1000 {
				if q.Take() {
					if q.used.Load() < 1 {
						t.Error("a successful Take was not counted")
					}
					q.Return()
				}
			}
		})
	}
	taking.Wait()
	for range 10 {
		if !q.Take() {
			t.Fatal("Take failed below the limit")
		}
	}
	if q.Take() {
		t.Error("Take succeeded at the limit")
	}
}

// While their peers lists differ, two partitioned nodes can have the same place.
func TestNodesWithSamePlaceIssueDistinctTokens(t *testing.T) {
	t.Parallel()
	issued := make(map[uint64]string)
	for _, name := range []string{"10.0.0.1:7301", "10.0.0.2:7301", "lock-c.example.com:7301"} {
		cluster := Cluster{Advertise: name}
		c := &tokenCounter{onNearlyFull: func() {}}
		c.start(1796097600, time.Unix(0, 999*int64(time.Millisecond)), cluster.nameHash())
		for range 100 {
			token := c.Next()
			if other, is := issued[token]; is {
				t.Fatalf("%s and %s have both issued %d", name, other, token)
			}
			issued[token] = name
		}
	}
}

// The node's place in the peers list changes after a carry, while the clock is behind the
// generation.
func TestTokensGrowAcrossCarryAndNewPlace(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		h.storage.put("generation", strconv.FormatInt(time.Now().Add(time.Hour).Unix(), 10))
		other := withPeer(t, h)
		other.events.Down(other, nil)
		other.events.DialFailed(peerAddr, peer.Refused, syscall.ECONNREFUSED)
		env := h.env()
		env.Cluster = clusterOf(peerAddr, selfAddr)
		h.node.Reconfigure(env)
		newest := carry(t, h, nearlyFillCounter(t, h))
		env.Cluster = clusterOf(selfAddr, peerAddr)
		h.node.Reconfigure(env)
		greaterToken(t, h, newest)
	})
}
