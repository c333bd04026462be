package replication

import (
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication/oplog"
)

// smallMemory fits a few thousand locks.
const smallMemory = 4 << 20

// fill acquires up to most new keys. It returns the number of grants and the first rejection.
func (p *caller) fill(format string, most int) (granted int, refusal string) {
	p.tb.Helper()
	for ; granted < most; granted++ {
		answer := p.call("A 30 0 " + fmt.Sprintf(format, granted))
		if strings.HasPrefix(answer, "E ") {
			return granted, answer
		}
	}
	return granted, ""
}

func TestMemoryLimitsKeys(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.Memory = smallMemory
	h.start()
	p := h.connect()
	for _, c := range []struct {
		format      string
		least, most int
	}{{"%01024d", 2000, 3500}, {"%d", 1, 10_000}} {
		granted, refusal := p.fill(c.format, 100_000)
		if !strings.HasPrefix(refusal, "E A too-many-keys ") || granted < c.least || granted > c.most {
			t.Errorf("got %d keys like %.10s, then %.40q; want too-many-keys at the memory limit", granted, c.format, refusal)
		}
	}
	if use := h.node.Memory(); use.KeysBound != BoundMemory || use.Keys > 12_000 || use.Locks > smallMemory*11/10 || use.Connections == 0 {
		t.Errorf("got memory %+v, want keys bound by memory", use)
	}
	// Some memory is reserved for waiters and connections.
	p.send("A 30 0 1")
	other := h.connect()
	other.expect("P", "P")
	eventually(t, "an acquire waits", func() bool {
		_, waiting := h.count()
		return waiting == 1
	})
	h.options.FixedMaxKeys = true
	h.node.Reconfigure(h.env())
	if granted, refusal := other.fill("more/%d", 1000); granted < 1000 {
		t.Errorf("with explicit max_keys: got %d keys, then %q; want 1000", granted, refusal)
	}
	h.check()
}

func TestMemoryLimitsWaitersAndConnections(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.Memory = smallMemory
	h.start()
	h.connect().acquire("30", "k")
	c := h.connectAsync()
	var burst strings.Builder
	for i := range 10_500 {
		fmt.Fprintf(&burst, "A#%d 30 0 k\n", i+1)
	}
	c.write(burst.String())
	var refusal string
	eventually(t, "an acquire is rejected", func() (refused bool) {
		refusal, refused = c.next()
		return refused
	})
	if !strings.HasSuffix(refusal, " A too-many-waiters k") {
		t.Errorf("got %q, want too-many-waiters", refusal)
	}
	if _, waiting := h.count(); waiting < 5000 || waiting > 12_000 {
		t.Errorf("got %d waiters, want 5000 to 12000", waiting)
	}
	served := 0
	for ; served < 1000; served++ {
		other := h.connectAsync()
		other.write("Q k\n")
		var answer string
		eventually(t, "a connection is answered", func() (answered bool) {
			answer, answered = other.next()
			return answered
		})
		if answer == "E Q not-ready k" {
			break
		}
	}
	if least := smallMemory / leastPart / connBytes; served < least-2 || served > least {
		t.Errorf("got %d more connections, want %d", served, least)
	}
}

// One client may leave max_outbox bytes unread, but a thousand clients may not.
func TestUnreadRepliesShareMemoryLimit(t *testing.T) {
	t.Parallel()
	m := &memory{}
	m.configure(&Options{Memory: smallMemory})
	cut := 0
	var all []*outbox
	for range 20 {
		o := newOutbox()
		o.memory = m
		all = append(all, o)
		for range 1000 {
			if _, full := o.add(timeout(1000), 1<<20); full {
				cut++
				break
			}
		}
	}
	if taken := m.taken[memoryOfReplies].Load(); cut == 0 || cut == len(all) || taken > 3*smallMemory/2 {
		t.Errorf("%d of %d outboxes overflowed with %d bytes queued, want some at the memory limit", cut, len(all), taken)
	}
	for _, o := range all {
		o.close()
	}
	if taken := m.total.Load(); taken != 0 {
		t.Errorf("got %d bytes after closing, want 0", taken)
	}
}

func TestStandbyMemoryLimitsKeys(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	h.options.Memory = 100 * smallMemory
	other := withPeer(t, h)
	other.send(t, oplog.AppendControl(nil, memoryMessage{Memory: new(int64(smallMemory))}))
	other.send(t, oplog.AppendJoin(nil, oplog.JoinFrame{ID: 1, Generation: h.node.Status().Generation}))
	granted, refusal := h.connect().fill("%01024d", 10_000)
	if !strings.HasPrefix(refusal, "E A too-many-keys ") || granted < 2000 || granted > 4000 {
		t.Errorf("got %d keys, then %.40q; want 2000 to 4000, then too-many-keys", granted, refusal)
	}
	if use := h.node.Memory(); use.Standbys != smallMemory || use.KeysBound != BoundStandbyMemory {
		t.Errorf("got memory %+v, want keys bound by the standby", use)
	}
}

func TestRejectedConnectionFreesMemory(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.MaxConnections = 1
	h.start()
	h.connect().expect("P", "P")
	away := h.connectAsync()
	away.write(strings.Repeat("Q k\n", 1000))
	eventually(t, "the client is answered", func() bool {
		_, answered := away.next()
		return answered
	})
	away.hangUp()
	eventually(t, "the reply memory is freed", func() bool { return h.node.Memory().Replies == 0 })
}

// Such a standby is about to drop its copy. It would block new keys on every attempt to catch up.
func TestFarTooSmallStandbyDoesNotLimitKeys(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	h.options.Memory = 100 * smallMemory
	other := withPeer(t, h)
	p := h.connect()
	if granted, refusal := p.fill("%01024d", 7000); refusal != "" {
		t.Fatalf("got %d keys, then %.40q; want 7000", granted, refusal)
	}
	other.send(t, oplog.AppendControl(nil, memoryMessage{Memory: new(int64(smallMemory))}))
	other.send(t, oplog.AppendJoin(nil, oplog.JoinFrame{ID: 1, Generation: h.node.Status().Generation}))
	if granted, refusal := p.fill("more/%01000d", 1000); refusal != "" {
		t.Errorf("got %d more keys, then %.40q; want 1000", granted, refusal)
	}
}

func TestSmallestConnectedStandbyLimitsMemory(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		standbys := withStandbys(t, h, "medium:1", "small:1", "large:1")
		rooms := []int64{2 << 30, 1 << 30, 3 << 30}
		for i, p := range standbys {
			p.send(t, oplog.AppendControl(nil, memoryMessage{Memory: &rooms[i]}))
		}
		for _, smallest := range []int{1, 0, 2} {
			if got := h.node.Memory().Standbys; got != rooms[smallest] {
				t.Errorf("the limit is %d bytes, want %d", got, rooms[smallest])
			}
			standbys[smallest].disconnect()
		}
		if got := h.node.Memory().Standbys; got != 0 {
			t.Errorf("without standbys the limit is %d bytes, want none", got)
		}
	})
}
