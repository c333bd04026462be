package replication

import (
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication/oplog"
)

// smallMemory is room for some thousand locks.
const smallMemory = 4 << 20

// fill acquires other keys until one is refused, and returns how many were granted and the
// refusal.
func (p *phone) fill(format string, most int) (granted int, refusal string) {
	p.tb.Helper()
	for ; granted < most; granted++ {
		answer := p.ask("A 30 0 " + fmt.Sprintf(format, granted))
		if strings.HasPrefix(answer, "E ") {
			return granted, answer
		}
	}
	return granted, ""
}

func TestKeysAreRefusedBeforeTheMemoryIsFull(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.Memory = smallMemory
	h.start()
	p := h.phone()
	for _, c := range []struct {
		format      string
		least, most int
	}{{"%01024d", 2000, 3500}, {"%d", 1, 10_000}} {
		granted, refusal := p.fill(c.format, 100_000)
		if !strings.HasPrefix(refusal, "E A too-many-keys ") || granted < c.least || granted > c.most {
			t.Errorf("%d keys like %.10s were granted, then %.40q", granted, c.format, refusal)
		}
	}
	if use := h.node.Memory(); use.KeysBound != BoundMemory || use.Keys > 12_000 || use.Locks > smallMemory*11/10 || use.Connections == 0 {
		t.Errorf("the node takes %+v", use)
	}
	// Who waits, and who comes, has a part that locks cannot take.
	p.say("A 30 0 1")
	other := h.phone()
	other.expect("P", "P")
	eventually(t, "an acquire waits", func() bool {
		_, waiting := h.count()
		return waiting == 1
	})
	h.options.FixedMaxKeys = true
	h.node.Reconfigure(h.env())
	if granted, refusal := other.fill("more/%d", 1000); granted < 1000 {
		t.Errorf("with max_keys alone %d keys were granted, then %q", granted, refusal)
	}
	h.check()
}

func TestWaitersAndConnectionsAreRefusedBeforeTheMemoryIsFull(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.Memory = smallMemory
	h.start()
	h.phone().acquire("30", "k")
	c := h.dial()
	var burst strings.Builder
	for i := range 10_500 {
		fmt.Fprintf(&burst, "A#%d 30 0 k\n", i+1)
	}
	c.send(burst.String())
	var refusal string
	eventually(t, "an acquire is refused", func() (refused bool) {
		refusal, refused = c.next()
		return refused
	})
	if !strings.HasSuffix(refusal, " A too-many-waiters k") {
		t.Errorf("the first answer is %q", refusal)
	}
	if _, waiting := h.count(); waiting < 5000 || waiting > 12_000 {
		t.Errorf("%d acquires wait", waiting)
	}
	served := 0
	for ; served < 1000; served++ {
		other := h.dial()
		other.send("Q k\n")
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
		t.Errorf("%d more connections are served, want %d", served, least)
	}
}

// A client that does not read may have max_outbox bytes of replies wait, but not each of a
// thousand clients.
func TestUnreadRepliesAreBoundedTogether(t *testing.T) {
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
		t.Errorf("%d of %d clients were cut, and %d bytes wait", cut, len(all), taken)
	}
	for _, o := range all {
		o.close()
	}
	if taken := m.total.Load(); taken != 0 {
		t.Errorf("%d bytes are counted after all ended", taken)
	}
}

func TestTheActiveNodeLeavesStandbysRoomForTheirCopies(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	h.options.Memory = 100 * smallMemory
	other := withPeer(t, h)
	other.says(t, oplog.AppendControl(nil, memoryMessage{Memory: new(int64(smallMemory))}))
	other.says(t, oplog.AppendJoin(nil, oplog.JoinFrame{ID: 1, Generation: h.node.Status().Generation}))
	granted, refusal := h.phone().fill("%01024d", 10_000)
	if !strings.HasPrefix(refusal, "E A too-many-keys ") || granted < 2000 || granted > 4000 {
		t.Errorf("%d keys were granted, then %.40q", granted, refusal)
	}
	if use := h.node.Memory(); use.Standbys != smallMemory || use.KeysBound != BoundStandbyMemory {
		t.Errorf("the node says %+v", use)
	}
}

// Who is turned away may have asked for much at once, and takes nothing once it is gone.
func TestConnectionsThatAreTurnedAwayGiveTheirMemoryBack(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.MaxConnections = 1
	h.start()
	h.phone().expect("P", "P")
	away := h.dial()
	away.send(strings.Repeat("Q k\n", 1000))
	eventually(t, "the client is answered", func() bool {
		_, answered := away.next()
		return answered
	})
	away.hangUp()
	eventually(t, "no replies are counted", func() bool { return h.node.Memory().Replies == 0 })
}

// It is about to give its copy up, and would keep clients from new keys each time it tries.
func TestAStandbyThatIsMuchTooSmallKeepsNobodyFromNewKeys(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	h.options.Memory = 100 * smallMemory
	other := withPeer(t, h)
	p := h.phone()
	if granted, refusal := p.fill("%01024d", 7000); refusal != "" {
		t.Fatalf("%d keys were granted, then %.40q", granted, refusal)
	}
	other.says(t, oplog.AppendControl(nil, memoryMessage{Memory: new(int64(smallMemory))}))
	other.says(t, oplog.AppendJoin(nil, oplog.JoinFrame{ID: 1, Generation: h.node.Status().Generation}))
	if granted, refusal := p.fill("more/%01000d", 1000); refusal != "" {
		t.Errorf("%d more keys were granted, then %.40q", granted, refusal)
	}
}

func TestTheSmallestConnectedStandbyLimitsTheMemory(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		standbys := withStandbys(t, h, "medium:1", "small:1", "large:1")
		rooms := []int64{2 << 30, 1 << 30, 3 << 30}
		for i, p := range standbys {
			p.says(t, oplog.AppendControl(nil, memoryMessage{Memory: &rooms[i]}))
		}
		for _, smallest := range []int{1, 0, 2} {
			if got := h.node.Memory().Standbys; got != rooms[smallest] {
				t.Errorf("the limit is %d bytes, want %d", got, rooms[smallest])
			}
			standbys[smallest].disconnects()
		}
		if got := h.node.Memory().Standbys; got != 0 {
			t.Errorf("without standbys the limit is %d bytes, want none", got)
		}
	})
}
