package store_test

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
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/nodetest"
)

// These repeat unexported constants of packages role and shards.
const (
	maxClockGeneration = lockcore.MaxGeneration - 1<<24
	counterMask        = 1<<lockcore.CounterBits - 1
	nearlyFull         = counterMask + 1 - 1<<20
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
		h, world := hosttest.NewHost(t), hosttest.RealWorld()
		world.Runtime.Clock = func() (time.Duration, time.Time) { return time.Second, time.Unix(c.now, 999) }
		h.ReplaceNode(world)
		h.Storage.Put("generation", fmt.Sprint(c.last))
		h.Start()
		if got := h.Node.Status().Generation; got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

// Either the clock or the storage is enough to keep tokens growing.
func TestTokensGrowAcrossStarts(t *testing.T) {
	t.Parallel()
	for _, remembered := range []string{"", "5", "946684800", "1796097600", strconv.FormatUint(maxClockGeneration-10, 10)} {
		hosttest.Bubble(t, func(t *testing.T) {
			h := hosttest.NewHost(t)
			if remembered != "" {
				h.Storage.Put("generation", remembered)
			}
			before, _ := strconv.ParseUint(remembered, 10, 64)
			newest := lockcore.Token(before, lockcore.MaxPlaces-1, counterMask)
			for start := range 4 {
				time.Sleep(time.Millisecond)
				h.Start()
				newest = greaterToken(t, h, newest)
				if start%2 == 0 {
					h.Kill()
				} else {
					_ = h.Stop()
				}
			}
		})
	}
}

// greaterToken returns the node's next token and fails the test unless it exceeds newest.
func greaterToken(t *testing.T, h *hosttest.Host, newest uint64) uint64 {
	t.Helper()
	c := h.ConnectAsync()
	c.Send("A 0.001 try a key of its own")
	line, _ := c.Next()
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
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		h.Storage.Put("generation", strconv.FormatUint(maxClockGeneration, 10))
		newest := uint64(0)
		for range 3 {
			h.Start()
			newest = greaterToken(t, h, newest)
			h.Kill()
		}
	})
}

func TestNextGenerationIsStoredBeforeUse(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		generation := h.Node.Parts().Shards.Tokens.Generation()
		mustBeStored(t, h, generation)
		newest := nearlyFillCounter(t, h)
		synctest.Wait()
		mustBeStored(t, h, generation+1)
		newest = carry(t, h, newest)
		if h.Node.Parts().Shards.Tokens.Generation() != generation+1 {
			t.Error("the counter did not carry")
		}
		h.Kill()
		h.Start()
		greaterToken(t, h, newest)
	})
}

func TestStoringNextGenerationIsRetried(t *testing.T) {
	t.Parallel()
	for _, f := range []memstorage.Fault{memstorage.Fails, memstorage.Hangs} {
		hosttest.Bubble(t, func(t *testing.T) {
			h := hosttest.StartedHost(t)
			h.Storage.BreakAt("store", "generation", f)
			newest := carry(t, h, nearlyFillCounter(t, h))
			time.Sleep(store.Timeout)
			h.Storage.Repair()
			time.Sleep(store.RetryInterval)
			synctest.Wait()
			mustBeStored(t, h, h.Node.Parts().Shards.Tokens.Generation()+1)
			h.Kill()
			h.Start()
			greaterToken(t, h, newest)
		})
	}
}

func TestStopAfterCarryLosesNoLock(t *testing.T) {
	t.Parallel()
	for range effort.Of(10, 50) {
		h := hosttest.StartedHost(t)
		c := h.Connect()
		// Skipping tokens is slow. Delay the announcement, so that it still races with the stop.
		announce := h.Node.Parts().Shards.Tokens.OnNearlyFull
		h.Node.Parts().Shards.Tokens.OnNearlyFull = func() {}
		skipTokens(h, nearlyFull-1)
		c.Acquire("30", "x")
		skipTokens(h, counterMask)
		announce()
		c.Acquire("30", "y")
		c.HangUp()
		h.MustStop()
		h.Start()
		h.ExpectHeld(2)
		h.Kill()
	}
}

// nearlyFillCounter issues and returns the token that announces the next generation.
func nearlyFillCounter(t *testing.T, h *hosttest.Host) uint64 {
	t.Helper()
	skipTokens(h, nearlyFull-1)
	return greaterToken(t, h, 0)
}

// carry exhausts the generation and returns the first token of the next one.
func carry(t *testing.T, h *hosttest.Host, newest uint64) uint64 {
	t.Helper()
	skipTokens(h, counterMask)
	return greaterToken(t, h, newest)
}

func mustBeStored(t *testing.T, h *hosttest.Host, bound uint64) {
	t.Helper()
	if got := h.Storage.Get("generation"); got != strconv.FormatUint(bound, 10) {
		t.Errorf("got stored generation %s, want %d", got, bound)
	}
}

// The node's place in the peers list changes after a carry, while the clock is behind the
// generation.
func TestTokensGrowAcrossCarryAndNewPlace(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		h.Storage.Put("generation", strconv.FormatInt(time.Now().Add(time.Hour).Unix(), 10))
		h.Start()
		h.MustStop() // Without saved locks it would wait for its peer.
		other := hosttest.WithPeer(t, h)
		other.Events.Down(other, nil)
		other.Events.DialFailed(hosttest.PeerAddr, peer.Refused, syscall.ECONNREFUSED)
		settings := h.Settings()
		settings.Cluster = hosttest.ClusterOf(hosttest.PeerAddr, hosttest.SelfAddr)
		h.Node.Reconfigure(settings)
		newest := carry(t, h, nearlyFillCounter(t, h))
		settings.Cluster = hosttest.ClusterOf(hosttest.SelfAddr, hosttest.PeerAddr)
		h.Node.Reconfigure(settings)
		greaterToken(t, h, newest)
	})
}

// skipTokens advances the token counter to a value near its end.
func skipTokens(h *hosttest.Host, counter uint64) {
	tokens := &h.Node.Parts().Shards.Tokens
	if last := tokens.Last(); last&counterMask < nearlyFull {
		place := int(last >> lockcore.CounterBits % lockcore.MaxPlaces)
		tokens.Start(tokens.Generation(), place, time.UnixMilli(999), math.MaxUint64) // the highest start
	}
	for range counter - tokens.Last()&counterMask {
		tokens.Next()
	}
}
