package replication_test

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/replication/internal/session/outbox"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestEveryTableRefusalIsCounted(t *testing.T) {
	t.Parallel()
	n := replication.NewNode()
	want := make(map[wire.Code]uint64)
	for why := lockcore.Refusal(1); why <= lockcore.WrongLimit; why++ {
		s := n.Parts().Shards.At(0)
		s.Lock(0)
		s.Commit([]lockcore.Effect{{Kind: lockcore.Refused, Refusal: why}}, shards.Cause{})
		want[outbox.CodeOf(why)]++
	}
	stats := n.Stats()
	if !maps.Equal(stats.Refused, want) {
		t.Errorf("got %v, want %v", stats.Refused, want)
	}
}

func TestStatsCountDecisions(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		ann, bob := h.ConnectAsync(), h.ConnectAsync()
		ann.Send("A 10 0 k", "A 10 try k", "A 10 0 short", "R 1 k", "R 1 free", "A 0 0 k")
		granted, _ := ann.Next()
		bob.Send("A 10 0 k", "A 10 0 short", "nonsense")
		time.Sleep(2 * time.Second)
		ann.Send("R " + nodetest.TokenOf(t, granted) + " k")
		time.Sleep(9 * time.Second)
		synctest.Wait()

		s := h.Node.Stats()
		want := map[wire.Code]uint64{wire.CodeTaken: 1, wire.CodeNotHeld: 1, wire.CodeBadLease: 1, "malformed": 1}
		if !maps.Equal(s.Refused, want) {
			t.Errorf("got rejections %v, want %v", s.Refused, want)
		}
		if s.Granted != 2 || s.TimedOut != 1 || s.Released != 1 || s.Expired != 1 || s.BytesIn == 0 || s.BytesOut == 0 {
			t.Errorf("got stats %+v, want 2 grants, 1 timeout, 1 release, 1 expiry and traffic", s)
		}
		if s.Holds.Sum != 12 || s.Waits.Counts[0] != 2 {
			t.Errorf("got waits %+v and holds %+v, want 2 immediate grants held for 12s in total", s.Waits, s.Holds)
		}
	})
}

// The unread reply does not fill the outbox, but it stays unread for too long.
func TestStatsCountClientsThatDoNotRead(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		time.Sleep(time.Second)
		c := h.ConnectAsync()
		c.StopReading()
		c.Write("P\n")
		time.Sleep(h.Options.ClientTimeout + 2*session.HousekeepingInterval)
		synctest.Wait()
		if s := h.Node.Stats(); s.Overflows != 1 || s.Connections != 0 {
			t.Errorf("got %d overflows and %d connections, want 1 and 0", s.Overflows, s.Connections)
		}
	})
}

func TestStatsCountABufferedAcquireAsRejected(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		h.Node.Parts().State.Set(service.Status{Mode: service.Frozen})
		c := h.ConnectAsync()
		c.Write("A 60 1 k\n")
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if got, s := c.Take(), h.Node.Stats(); !slices.Equal(got, []string{"E A not-ready k"}) || s.TimedOut != 0 || s.Refused["not-ready"] != 1 {
			t.Errorf("got replies %q, %d timeouts and the rejections %v, want one not-ready", got, s.TimedOut, s.Refused)
		}
	})
}
