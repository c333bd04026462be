package priority_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority/reconcile"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestConflictIsCountedAndReported(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	other := hosttest.WithPeer(t, h)
	lost := nodetest.ParseToken(t, h.Connect().Acquire("60", "k"))
	theirs := hosttest.GrantedElsewhere(h)
	theirs.Owner = &lockcore.Owner{Addr: "10.0.0.9:1"}
	other.ClaimActive(t, h)
	other.SendGrants(t, h, theirs)
	watcher := h.Node.Watch(replication.Watch{Notable: true, Wants: func(e *replication.Event) bool { return e.Kind == replication.EventConflict }})
	defer watcher.Close()
	e := <-watcher.C
	if e.Key != "k" || e.Token != theirs.Token || e.Owner != *theirs.Owner || e.LostToken != lost || e.LostOwner.Addr == "" {
		t.Errorf("got event %+v, want token %d kept and %d lost", e, theirs.Token, lost)
	}
	if count := h.Node.Stats().Conflicts; count != 1 {
		t.Errorf("got %d conflicts, want 1", count)
	}
}

func TestConflictEventsAreLimited(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	other := hosttest.WithPeer(t, h)
	holder := h.Connect()
	const keys = 3 * reconcile.MaxConflictLines
	grants := make([]lockcore.Held, keys)
	for i := range grants {
		key := fmt.Sprint("k", i)
		holder.Acquire("60", key)
		grants[i] = lockcore.Held{Key: []byte(key), Owner: &lockcore.Owner{}, Lease: time.Hour, Left: time.Hour}
		grants[i].Token = lockcore.Token(h.Node.Status().Generation+2, 1, uint64(i)+1)
	}
	other.ClaimActive(t, h)
	other.SendGrants(t, h, grants...)
	if count := h.Node.Stats().Conflicts; count != keys {
		t.Errorf("got %d conflicts, want %d", count, keys)
	}
	watcher := h.Node.Watch(replication.Watch{Notable: true, Wants: func(e *replication.Event) bool { return e.Kind == replication.EventConflict }})
	defer watcher.Close()
	if got := len(watcher.C); got != reconcile.MaxConflictLines {
		t.Errorf("got %d events, want %d", got, reconcile.MaxConflictLines)
	}
}

// The peer's lock has already replaced the local one, so the next link would find no conflict.
func TestConflictIsReportedOnceIfLinkEndsAfterGrants(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*hosttest.Host){
		"the link breaks":    func(*hosttest.Host) {},
		"the peer is silent": func(h *hosttest.Host) { time.Sleep(2 * h.Options.FailureTimeout) },
		"the node leaves the cluster": func(h *hosttest.Host) {
			h.Cluster = replication.Cluster{}
			h.Reload()
		},
		"the node stops": func(h *hosttest.Host) {
			over, cancel := context.WithCancel(context.Background())
			cancel()
			_ = h.Node.Shutdown(over)
		},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := hosttest.NewHost(t)
			other := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0]
			h.ConnectAsync().Acquire(t, "60", "k")
			theirs := hosttest.GrantedElsewhere(h)
			other.ClaimActive(t, h)
			other.SendFrame(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &theirs))
			end(h)
			other.Disconnect()
			if got := h.Node.Stats().Conflicts; got != 1 {
				t.Errorf("got %d conflicts, want 1", got)
			}
		})
	}
}

// The peer's releases follow its grants.
func TestLockThatThePeerHadReleasedIsNoConflict(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		other := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0]
		token := nodetest.ParseToken(t, strings.Fields(h.ConnectAsync().Acquire(t, "60", "k"))[1])
		theirs := hosttest.GrantedElsewhere(h)
		other.ClaimActive(t, h)
		other.SendFrame(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &theirs))
		other.SendControl(t, engine.MergeMessage{Released: []engine.Tombstone{{Token: token, Key: []byte("k")}}})
		other.Disconnect()
		if got := h.Node.Stats().Conflicts; got != 0 {
			t.Errorf("got %d conflicts, want none", got)
		}
	})
}

func TestConflictLogLimitResetsEveryMinute(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		other, c := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0], h.ConnectAsync()
		for minute := 1; minute <= 3; minute++ {
			var grants []lockcore.Held
			for i := range uint64(reconcile.MaxConflictLines + 5) {
				theirs := hosttest.GrantedElsewhere(h)
				theirs.Key, theirs.Token = fmt.Appendf(nil, "%d/%d", minute, i), theirs.Token+i
				c.Acquire(t, "60", string(theirs.Key))
				grants = append(grants, theirs)
			}
			other.ClaimActive(t, h)
			other.SendGrants(t, h, grants...)
			other.ClaimStandby(t, h)
			if named, limited := h.Logged("conflict"), h.Logged("conflicts-left-out"); named != minute*reconcile.MaxConflictLines || limited != minute {
				t.Fatalf("after %d minutes: got %d conflict lines and %d limit lines, want the limit reached once a minute", minute, named, limited)
			}
			time.Sleep(time.Minute)
		}
	})
}
