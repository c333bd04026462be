package replication

import (
	"fmt"
	"math"
	"strconv"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestNextGenerationExceedsLastAndClock(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		last uint64
		now  int64
		want uint64
	}{
		"a first start":                      {0, 1796097600, 1796097600},
		"a start after a while":              {1796097600, 1796097700, 1796097700},
		"a start in the same second":         {1796097600, 1796097600, 1796097601},
		"a clock that was set back":          {1796097600, 5, 1796097601},
		"a clock before the epoch":           {0, -5, 1},
		"a clock at the epoch":               {0, 0, 1},
		"the last plausible second":          {0, maxClockGeneration, maxClockGeneration},
		"a clock too far ahead":              {0, maxClockGeneration + 1, 1},
		"a clock too far ahead, with a file": {7, 1 << 40, 8},
		"a clock at the end of time":         {0, 1<<63 - 1, 1},
	} {
		h, world := newHost(t), realWorld()
		world.Runtime.Clock = func() (time.Duration, time.Time) { return time.Second, time.Unix(c.now, 999) }
		h.replaceNode(world)
		h.storage.put("generation", fmt.Sprint(c.last))
		h.start()
		if got := h.node.Status().Generation; got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

// Either the clock or the storage is enough to keep tokens growing.
func TestTokensGrowAcrossStarts(t *testing.T) {
	t.Parallel()
	for _, remembered := range []string{"", "5", "946684800", "1796097600", strconv.FormatUint(maxClockGeneration-10, 10)} {
		bubble(t, func(t *testing.T) {
			h := newHost(t)
			if remembered != "" {
				h.storage.put("generation", remembered)
			}
			before, _ := strconv.ParseUint(remembered, 10, 64)
			newest := lockcore.Token(before, lockcore.MaxPlaces-1, counterMask)
			for start := range 4 {
				time.Sleep(time.Millisecond)
				h.start()
				newest = greaterToken(t, h, newest)
				if start%2 == 0 {
					h.kill()
				} else {
					_ = h.stop()
				}
			}
		})
	}
}

// greaterToken returns the node's next token and fails the test unless it exceeds newest.
func greaterToken(t *testing.T, h *host, newest uint64) uint64 {
	t.Helper()
	c := h.connectAsync()
	c.send("A 0.001 try a key of its own")
	line, _ := c.next()
	token, err := strconv.ParseUint(nodetest.TokenOf(t, line), 10, 63)
	if err != nil || token <= newest {
		t.Fatalf("got token %d, want more than %d (%v)", token, newest, err)
	}
	time.Sleep(time.Millisecond)
	synctest.Wait() // The lease must expire before the caller stops the node.
	return token
}

// A wrong clock may show the last plausible second. Tokens must keep growing after it is corrected.
func TestGenerationBeyondPlausibleClockIsAccepted(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newHost(t)
		h.storage.put("generation", strconv.FormatUint(maxClockGeneration, 10))
		newest := uint64(0)
		for range 3 {
			h.start()
			newest = greaterToken(t, h, newest)
			h.kill()
		}
	})
}

func TestNextGenerationIsStoredBeforeUse(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		generation := h.node.shards.Tokens.Generation()
		mustBeStored(t, h, generation)
		newest := nearlyFillCounter(t, h)
		synctest.Wait()
		mustBeStored(t, h, generation+1)
		newest = carry(t, h, newest)
		if h.node.shards.Tokens.Generation() != generation+1 {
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
			time.Sleep(store.Timeout)
			h.storage.repair()
			time.Sleep(store.RetryInterval)
			synctest.Wait()
			mustBeStored(t, h, h.node.shards.Tokens.Generation()+1)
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
		c := h.connect()
		// Skipping tokens is slow. Delay the announcement, so that it still races with the stop.
		announce := h.node.shards.Tokens.OnNearlyFull
		h.node.shards.Tokens.OnNearlyFull = func() {}
		h.skipTokens(nearlyFull - 1)
		c.Acquire("30", "x")
		h.skipTokens(counterMask)
		announce()
		c.Acquire("30", "y")
		c.HangUp()
		h.mustStop()
		h.start()
		h.expectHeld(2)
		h.kill()
	}
}

// nearlyFillCounter issues and returns the token that announces the next generation.
func nearlyFillCounter(t *testing.T, h *host) uint64 {
	t.Helper()
	h.skipTokens(nearlyFull - 1)
	return greaterToken(t, h, 0)
}

// carry exhausts the generation and returns the first token of the next one.
func carry(t *testing.T, h *host, newest uint64) uint64 {
	t.Helper()
	h.skipTokens(counterMask)
	return greaterToken(t, h, newest)
}

func mustBeStored(t *testing.T, h *host, bound uint64) {
	t.Helper()
	if got := h.storage.get("generation"); got != strconv.FormatUint(bound, 10) {
		t.Errorf("got stored generation %s, want %d", got, bound)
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
		settings := h.settings()
		settings.Cluster = clusterOf(peerAddr, selfAddr)
		h.node.Reconfigure(settings)
		newest := carry(t, h, nearlyFillCounter(t, h))
		settings.Cluster = clusterOf(selfAddr, peerAddr)
		h.node.Reconfigure(settings)
		greaterToken(t, h, newest)
	})
}

// skipTokens advances the token counter to a value near its end.
func (h *host) skipTokens(counter uint64) {
	tokens := &h.node.shards.Tokens
	if last := tokens.Last(); last&counterMask < nearlyFull {
		place := int(last >> lockcore.CounterBits % lockcore.MaxPlaces)
		tokens.Start(tokens.Generation(), place, time.UnixMilli(999), math.MaxUint64) // the highest start
	}
	for range counter - tokens.Last()&counterMask {
		tokens.Next()
	}
}
