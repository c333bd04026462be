package registry

import (
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
)

type stubConn struct{ Conn }

func named(id string) ClientName { return ClientName{ID: id} }

func TestConnectionNumbersMustIncrease(t *testing.T) {
	t.Parallel()
	cs, id := new(Clients[*stubConn]), named("anna")
	for _, c := range []struct {
		number uint64
		opens  bool
	}{{2, true}, {2, false}, {1, false}, {3, true}, {10, true}, {9, false}} {
		if opened := cs.Open(id, c.number, &stubConn{}) != nil; opened != c.opens {
			t.Errorf("connection %d: opened = %t, want %t", c.number, opened, c.opens)
		}
	}
}

func TestGivenUpNumberCannotBeOpened(t *testing.T) {
	t.Parallel()
	cs, id := new(Clients[*stubConn]), named("anna")
	first := &stubConn{}
	anna := cs.Open(id, 1, first)
	if cs.GiveUp(anna, 1) != first || cs.GiveUp(anna, 5) != nil {
		t.Error("giving up returned the wrong connection")
	}
	if cs.Open(id, 5, &stubConn{}) != nil || cs.Open(id, 6, &stubConn{}) == nil {
		t.Error("want connection 5 rejected and connection 6 accepted")
	}
}

func TestAbsentClientIsRememberedForAMinute(t *testing.T) {
	t.Parallel()
	cs := new(Clients[*stubConn])
	minute := lockcore.Instant(0).Add(ClientRetention)
	gone := cs.Open(named("gone"), 1, &stubConn{})
	cs.Open(named("here"), 1, &stubConn{})
	back := cs.Open(named("back"), 1, &stubConn{})
	cs.Close(gone, 1, 0)
	cs.Close(back, 1, 0)
	if cs.Open(named("back"), 2, &stubConn{}) != back {
		t.Error("a returning client got a new record")
	}
	cs.Prune(minute - 1)
	if len(cs.byName) != 3 {
		t.Errorf("got %d clients within the minute, want 3", len(cs.byName))
	}
	cs.Prune(minute)
	if len(cs.byName) != 2 || cs.byName[named("gone")] != nil {
		t.Errorf("got %d clients after the minute, want the 2 connected ones", len(cs.byName))
	}
}

func TestAbsentClientsAreLimited(t *testing.T) {
	t.Parallel()
	cs := new(Clients[*stubConn])
	for i := range MaxAbsentClients + 1000 {
		c := cs.Open(named(fmt.Sprintf("client-%09d", i)), 1, &stubConn{})
		cs.Close(c, 1, lockcore.Instant(i))
	}
	if len(cs.byName) != MaxAbsentClients || cs.absent.Len() != MaxAbsentClients {
		t.Errorf("got %d clients, %d of them absent; want the limit for both", len(cs.byName), cs.absent.Len())
	}
	if cs.byName[named("client-000000999")] != nil || cs.byName[named("client-000001000")] == nil {
		t.Error("want exactly the 1000 longest-absent clients forgotten")
	}
}

func TestRenamedClientIsForgottenUnderBothNames(t *testing.T) {
	t.Parallel()
	cs, conn := new(Clients[*stubConn]), &stubConn{}
	renamed := cs.Rename(cs.Open(named("anna"), 1, conn), "team-a", 1, 0)
	if cs.GiveUp(renamed, 1) != conn {
		t.Error("the connection did not move to the new identity")
	}
	cs.Close(renamed, 1, 0)
	cs.Prune(lockcore.Instant(0).Add(ClientRetention))
	if got := len(cs.byName); got != 0 {
		t.Errorf("got %d remembered clients, want 0", got)
	}
}
