package quota_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// reserveDivisor repeats the unexported constant of package quota.
const reserveDivisor = 16

// smallMemory fits a few thousand locks.
const smallMemory = 4 << 20

// fill acquires up to most new keys. It returns the number of grants and the first rejection.
func fill(c *nodetest.Caller, format string, most int) (granted int, refusal string) {
	for ; granted < most; granted++ {
		answer := c.Call("A 30 0 " + fmt.Sprintf(format, granted))
		if strings.HasPrefix(answer, "E ") {
			return granted, answer
		}
	}
	return granted, ""
}

func TestMemoryLimitsKeys(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.Memory = smallMemory
	h.Start()
	p := h.Connect()
	for _, c := range []struct {
		format      string
		least, most int
	}{{"%01024d", 2000, 3500}, {"%d", 1, 10_000}} {
		granted, refusal := fill(p, c.format, 100_000)
		if !strings.HasPrefix(refusal, "E A too-many-keys ") || granted < c.least || granted > c.most {
			t.Errorf("got %d keys like %.10s, then %.40q; want too-many-keys at the memory limit", granted, c.format, refusal)
		}
	}
	if use := h.Node.Memory(); use.KeysBound != replication.BoundMemory || use.Keys > 12_000 || use.Locks > smallMemory*11/10 || use.Connections == 0 {
		t.Errorf("got memory %+v, want keys bound by memory", use)
	}
	// Some memory is reserved for waiters and connections.
	p.Send("A 30 0 1")
	other := h.Connect()
	other.Expect("P", "P")
	h.AwaitWaiters(1)
	h.Options.FixedMaxKeys = true
	h.Reload()
	if granted, refusal := fill(other, "more/%d", 1000); granted < 1000 {
		t.Errorf("with explicit max_keys: got %d keys, then %q; want 1000", granted, refusal)
	}
	h.Check()
}

func TestMemoryLimitsWaitersAndConnections(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.Memory = smallMemory
	h.Start()
	h.Connect().Acquire("30", "k")
	c := h.ConnectAsync()
	var burst strings.Builder
	for i := range 10_500 {
		fmt.Fprintf(&burst, "A#%d 30 0 k\n", i+1)
	}
	c.Write(burst.String())
	var refusal string
	poll.Until(t, "an acquire is rejected", func() (refused bool) {
		refusal, refused = c.Next()
		return refused
	})
	if !strings.HasSuffix(refusal, " A too-many-waiters k") {
		t.Errorf("got %q, want too-many-waiters", refusal)
	}
	if _, waiting := h.Count(); waiting < 5000 || waiting > 12_000 {
		t.Errorf("got %d waiters, want 5000 to 12000", waiting)
	}
	served := 0
	for ; served < 1000; served++ {
		other := h.ConnectAsync()
		other.Write("Q k\n")
		var answer string
		poll.Until(t, "a connection is answered", func() (answered bool) {
			answer, answered = other.Next()
			return answered
		})
		if answer == "E Q not-ready k" {
			break
		}
	}
	if least := smallMemory / reserveDivisor / quota.ConnBytes; served < least-2 || served > least {
		t.Errorf("got %d more connections, want %d", served, least)
	}
}

func TestStandbyMemoryLimitsKeys(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	h.Options.Memory = 100 * smallMemory
	other := hosttest.WithPeer(t, h)
	other.SendControl(t, engine.MemoryMessage{Memory: new(int64(smallMemory))})
	other.SendFrame(t, oplog.AppendJoin(nil, oplog.JoinFrame{ID: 1, Generation: h.Node.Status().Generation}))
	granted, refusal := fill(h.Connect(), "%01024d", 10_000)
	if !strings.HasPrefix(refusal, "E A too-many-keys ") || granted < 2000 || granted > 4000 {
		t.Errorf("got %d keys, then %.40q; want 2000 to 4000, then too-many-keys", granted, refusal)
	}
	if use := h.Node.Memory(); use.Standbys != smallMemory || use.KeysBound != replication.BoundStandbyMemory {
		t.Errorf("got memory %+v, want keys bound by the standby", use)
	}
}

func TestRejectedConnectionFreesMemory(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.MaxConnections = 1
	h.Start()
	h.Connect().Expect("P", "P")
	rejected := h.ConnectAsync()
	rejected.Write(strings.Repeat("Q k\n", 1000))
	poll.Until(t, "the client is answered", func() bool {
		_, answered := rejected.Next()
		return answered
	})
	rejected.HangUp()
	poll.Until(t, "the reply memory is freed", func() bool { return h.Node.Memory().Replies == 0 })
}

// Such a standby is about to drop its copy. It would block new keys on every attempt to catch up.
func TestFarTooSmallStandbyDoesNotLimitKeys(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	h.Options.Memory = 100 * smallMemory
	other := hosttest.WithPeer(t, h)
	c := h.Connect()
	if granted, refusal := fill(c, "%01024d", 7000); refusal != "" {
		t.Fatalf("got %d keys, then %.40q; want 7000", granted, refusal)
	}
	other.SendControl(t, engine.MemoryMessage{Memory: new(int64(smallMemory))})
	other.SendFrame(t, oplog.AppendJoin(nil, oplog.JoinFrame{ID: 1, Generation: h.Node.Status().Generation}))
	if granted, refusal := fill(c, "more/%01000d", 1000); refusal != "" {
		t.Errorf("got %d more keys, then %.40q; want 1000", granted, refusal)
	}
}

func TestSmallestConnectedStandbyLimitsMemory(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		standbys := hosttest.WithStandbys(t, h, "medium:1", "small:1", "large:1")
		rooms := []int64{2 << 30, 1 << 30, 3 << 30}
		for i, p := range standbys {
			p.SendControl(t, engine.MemoryMessage{Memory: &rooms[i]})
		}
		for _, smallest := range []int{1, 0, 2} {
			if got := h.Node.Memory().Standbys; got != rooms[smallest] {
				t.Errorf("the limit is %d bytes, want %d", got, rooms[smallest])
			}
			standbys[smallest].Disconnect()
		}
		if got := h.Node.Memory().Standbys; got != 0 {
			t.Errorf("without standbys the limit is %d bytes, want none", got)
		}
	})
}

// The standby reports that it has no copy, and still takes over when the active node dies.
func TestStandbyDropsCopyThatExceedsMemory(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewCluster(t, 2, nil)
		active, standby := nodes[0], nodes[1]
		active.Options.FixedMaxKeys = true // Ignore the standby's memory, as earlier releases do.
		standby.Options.Memory = 1 << 20
		active.Start()
		standby.Start()
		hosttest.AwaitSettled(t, active, standby)
		c := hosttest.NewLockClient(t, nodes)
		for i := range 3000 {
			if _, err := c.Acquire(t.Context(), fmt.Sprint(i, strings.Repeat("k", 1000)), client.WithLease(time.Hour)); err != nil {
				t.Fatal(err)
			}
		}
		poll.Until(t, "the standby drops its copy", func() bool {
			return standby.Node.Memory().Locks == 0 && len(active.Node.Status().Synced) == 0
		})
		for _, p := range standby.Node.Status().Peers {
			if p.This && (p.Synced || !strings.Contains(p.Trouble, "not enough memory")) {
				t.Errorf("got standby status %+v, want out of sync for lack of memory", p)
			}
		}
		active.Kill()
		poll.Until(t, "the standby serves", standby.Node.Serving)
		if _, err := c.Acquire(context.Background(), "another key"); err != nil {
			t.Error(err)
		}
	})
}

// Otherwise the stale file would be restored at the next start of the cluster.
func TestStateFileIsDeletedEvenIfCopyIsTooLarge(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewCluster(t, 2, nil)
		active, standby := nodes[0], nodes[1]
		active.Options.FixedMaxKeys = true
		standby.Options.Memory = 1 << 20
		active.Start()
		standby.Start()
		hosttest.AwaitSettled(t, active, standby)
		c := hosttest.NewLockClient(t, nodes)
		acquire := func(key string) {
			t.Helper()
			if _, err := c.Acquire(t.Context(), key, client.WithLease(time.Hour)); err != nil {
				t.Fatal(err)
			}
		}
		acquire("stored")
		active.Stop()
		standby.Stop()
		active.StartAlone()
		for i := range 3000 {
			acquire(fmt.Sprint(i, strings.Repeat("k", 1000)))
		}
		standby.Start()
		poll.Until(t, "the state file is deleted", func() bool { return !standby.Storage.Has("state") })
	})
}

func TestStandbyAnnouncesNewMemoryLimit(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewCluster(t, 2, nil)
		active, standby := nodes[0], nodes[1]
		standby.Options.Memory = 1 << 20
		active.Start()
		standby.Start()
		hosttest.AwaitSettled(t, active, standby)
		for _, more := range []int64{2 << 20, 0} {
			if got := active.Node.Memory().Standbys; got != standby.Options.Memory {
				t.Errorf("got a standby limit of %d bytes, want %d", got, standby.Options.Memory)
			}
			standby.Options.Memory = more
			standby.Node.Reconfigure(standby.Settings())
			poll.Until(t, "the active node has the new limit", func() bool { return active.Node.Memory().Standbys == more })
		}
	})
}
