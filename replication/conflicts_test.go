package replication

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority/reconcile"
)

func TestConflictIsCountedAndReported(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	lost := parseToken(t, h.connect().Acquire("60", "k"))
	theirs := grantedElsewhere(h)
	theirs.Owner = &lockcore.Owner{Addr: "10.0.0.9:1"}
	other.claimActive(t, h)
	other.sendGrants(t, h, theirs)
	watcher := h.node.Watch(Watch{Notable: true, Wants: func(e *Event) bool { return e.Kind == EventConflict }})
	defer watcher.Close()
	e := <-watcher.C
	if e.Key != "k" || e.Token != theirs.Token || e.Owner != *theirs.Owner || e.LostToken != lost || e.LostOwner.Addr == "" {
		t.Errorf("got event %+v, want token %d kept and %d lost", e, theirs.Token, lost)
	}
	if count := h.node.Stats().Conflicts; count != 1 {
		t.Errorf("got %d conflicts, want 1", count)
	}
}

func TestConflictEventsAreLimited(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	other := withPeer(t, h)
	holder := h.connect()
	const keys = 3 * reconcile.MaxConflictLines
	grants := make([]lockcore.Held, keys)
	for i := range grants {
		key := fmt.Sprint("k", i)
		holder.Acquire("60", key)
		grants[i] = lockcore.Held{Key: []byte(key), Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour}
		grants[i].Token = lockcore.Token(h.node.Status().Generation+2, 1, uint64(i)+1)
	}
	other.claimActive(t, h)
	other.sendGrants(t, h, grants...)
	if count := h.node.Stats().Conflicts; count != keys {
		t.Errorf("got %d conflicts, want %d", count, keys)
	}
	watcher := h.node.Watch(Watch{Notable: true, Wants: func(e *Event) bool { return e.Kind == EventConflict }})
	defer watcher.Close()
	if got := len(watcher.C); got != reconcile.MaxConflictLines {
		t.Errorf("got %d events, want %d", got, reconcile.MaxConflictLines)
	}
}

// The peer's lock has already replaced the local one, so the next link would find no conflict.
func TestConflictIsReportedOnceIfLinkEndsAfterGrants(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*host){
		"the link breaks":    func(*host) {},
		"the peer is silent": func(h *host) { time.Sleep(2 * h.options.FailureTimeout) },
		"the node leaves the cluster": func(h *host) {
			h.cluster = Cluster{}
			h.reload()
		},
		"the node stops": func(h *host) {
			over, cancel := context.WithCancel(context.Background())
			cancel()
			_ = h.node.Shutdown(over)
		},
	} {
		bubbleRun(t, name, func(t *testing.T) {
			h := newHost(t)
			other := withStandbys(t, h, peerAddr)[0]
			h.connectAsync().acquire(t, "60", "k")
			theirs := grantedElsewhere(h)
			other.claimActive(t, h)
			other.send(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &theirs))
			end(h)
			other.disconnect()
			if got := h.node.Stats().Conflicts; got != 1 {
				t.Errorf("got %d conflicts, want 1", got)
			}
		})
	}
}

func TestConflictLogLimitResetsEveryMinute(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		other, c := withStandbys(t, h, peerAddr)[0], h.connectAsync()
		for minute := 1; minute <= 3; minute++ {
			var grants []lockcore.Held
			for i := range uint64(reconcile.MaxConflictLines + 5) {
				theirs := grantedElsewhere(h)
				theirs.Key, theirs.Token = fmt.Appendf(nil, "%d/%d", minute, i), theirs.Token+i
				c.acquire(t, "60", string(theirs.Key))
				grants = append(grants, theirs)
			}
			other.claimActive(t, h)
			other.sendGrants(t, h, grants...)
			other.claimStandby(t, h)
			if named, limited := h.logged("conflict"), h.logged("conflicts-left-out"); named != minute*reconcile.MaxConflictLines || limited != minute {
				t.Fatalf("after %d minutes: got %d conflict lines and %d limit lines, want the limit reached once a minute", minute, named, limited)
			}
			time.Sleep(time.Minute)
		}
	})
}
