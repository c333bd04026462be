package replication

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
)

// sendsGrants has the peer tell what it granted, and follow the node.
func (p *puppet) sendsGrants(t *testing.T, h *host, grants ...lockcore.Held) {
	t.Helper()
	frame := []byte{byte(oplog.Grants)}
	for i := range grants {
		frame = oplog.AppendHeld(frame, &grants[i])
	}
	p.says(t, frame)
	p.says(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: h.node.Status().Generation}))
}

func TestAKeyWithTwoHoldersIsCountedAndTold(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	lost := number(t, h.phone().acquire("60", "k"))
	theirs := grantedElsewhere(h)
	theirs.Owner = &lockcore.Owner{Addr: "10.0.0.9:1"}
	other.reigns(t, h)
	other.sendsGrants(t, h, theirs)
	watcher := h.node.Watch(Watch{Notable: true, Wants: func(e *Event) bool { return e.Kind == EventConflict }})
	defer watcher.Close()
	e := <-watcher.C
	if e.Key != "k" || e.Token != theirs.Token || e.Owner != *theirs.Owner || e.LostToken != lost || e.LostOwner.Addr == "" {
		t.Errorf("the event is %+v, want token %d to stay and %d to be lost", e, theirs.Token, lost)
	}
	if count := h.node.Stats().Conflicts; count != 1 {
		t.Errorf("%d keys are counted", count)
	}
}

func TestManyKeysWithTwoHoldersAreCountedAndSomeAreTold(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	holder := h.phone()
	const keys = 3 * maxConflicts
	grants := make([]lockcore.Held, keys)
	for i := range grants {
		key := fmt.Sprint("k", i)
		holder.acquire("60", key)
		grants[i] = lockcore.Held{Key: []byte(key), Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour}
		grants[i].Token = lockcore.Token(h.node.Status().Generation+2, 1, uint64(i)+1)
	}
	other.reigns(t, h)
	other.sendsGrants(t, h, grants...)
	if count := h.node.Stats().Conflicts; count != keys {
		t.Errorf("%d of %d keys are counted", count, keys)
	}
	watcher := h.node.Watch(Watch{Notable: true, Wants: func(e *Event) bool { return e.Kind == EventConflict }})
	defer watcher.Close()
	if told := len(watcher.C); told != maxConflicts {
		t.Errorf("%d events are told, want %d", told, maxConflicts)
	}
}

// The peer's lock has replaced the other one by then, so the next link finds no conflict.
func TestAConflictIsReportedOnceIfTheLinkEndsAfterTheGrants(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*host){
		"the link breaks":    func(*host) {},
		"the peer is silent": func(h *host) { time.Sleep(2 * h.options.FailureTimeout) },
		"the node leaves the cluster": func(h *host) {
			h.cluster = Cluster{}
			h.node.Reconfigure(h.env())
		},
		"the node stops": func(h *host) {
			over, cancel := context.WithCancel(context.Background())
			cancel()
			_ = h.node.Shutdown(over)
		},
	} {
		bubbleRun(t, name, func(t *testing.T) {
			h := newHost(t)
			other := withStandbys(t, h, there)[0]
			h.dial().acquire(t, "60", "k")
			theirs := grantedElsewhere(h)
			other.reigns(t, h)
			other.says(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &theirs))
			end(h)
			other.disconnects()
			if got := h.node.Stats().Conflicts; got != 1 {
				t.Errorf("%d conflicts are counted, want 1", got)
			}
		})
	}
}

func TestTheLimitOfLoggedConflictsStartsAgainEveryMinute(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		other, c := withStandbys(t, h, there)[0], h.dial()
		for minute := 1; minute <= 3; minute++ {
			var grants []lockcore.Held
			for i := range uint64(maxConflicts + 5) {
				theirs := grantedElsewhere(h)
				theirs.Key, theirs.Token = fmt.Appendf(nil, "%d/%d", minute, i), theirs.Token+i
				c.acquire(t, "60", string(theirs.Key))
				grants = append(grants, theirs)
			}
			other.reigns(t, h)
			other.sendsGrants(t, h, grants...)
			other.standsBy(t, h)
			if named, cut := h.logged("conflict"), h.logged("conflicts-left-out"); named != minute*maxConflicts || cut != minute {
				t.Fatalf("in %d minutes the log names %d conflicts and reports the limit %d times", minute, named, cut)
			}
			time.Sleep(time.Minute)
		}
	})
}
