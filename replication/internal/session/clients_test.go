package session

import (
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
)

func withID(id string) clientName { return clientName{id: id} }

func TestConnectionNumbersMustIncrease(t *testing.T) {
	t.Parallel()
	cs, id := new(clientTable), withID("anna")
	for _, c := range []struct {
		number uint64
		opens  bool
	}{{2, true}, {2, false}, {1, false}, {3, true}, {10, true}, {9, false}} {
		if opened := cs.open(id, c.number, &Conn{}) != nil; opened != c.opens {
			t.Errorf("connection %d: opened = %t, want %t", c.number, opened, c.opens)
		}
	}
}

func TestGivenUpNumberCannotBeOpened(t *testing.T) {
	t.Parallel()
	cs, id := new(clientTable), withID("anna")
	first := &Conn{}
	anna := cs.open(id, 1, first)
	if cs.giveUp(anna, 1) != first || cs.giveUp(anna, 5) != nil {
		t.Error("giving up returned the wrong connection")
	}
	if cs.open(id, 5, &Conn{}) != nil || cs.open(id, 6, &Conn{}) == nil {
		t.Error("want connection 5 rejected and connection 6 accepted")
	}
}

func TestAbsentClientIsRememberedForAMinute(t *testing.T) {
	t.Parallel()
	cs := new(clientTable)
	minute := lockcore.Instant(0).Add(ClientRetention)
	gone := cs.open(withID("gone"), 1, &Conn{})
	cs.open(withID("here"), 1, &Conn{})
	back := cs.open(withID("back"), 1, &Conn{})
	cs.close(gone, 1, 0)
	cs.close(back, 1, 0)
	if cs.open(withID("back"), 2, &Conn{}) != back {
		t.Error("a returning client got a new record")
	}
	cs.prune(minute - 1)
	if len(cs.byID) != 3 {
		t.Errorf("got %d clients within the minute, want 3", len(cs.byID))
	}
	cs.prune(minute)
	if len(cs.byID) != 2 || cs.byID["gone"] != nil {
		t.Errorf("got %d clients after the minute, want the 2 connected ones", len(cs.byID))
	}
}

func TestAbsentClientsAreLimited(t *testing.T) {
	t.Parallel()
	cs := new(clientTable)
	for i := range maxAbsentClients + 1000 {
		c := cs.open(withID(fmt.Sprintf("client-%09d", i)), 1, &Conn{})
		cs.close(c, 1, lockcore.Instant(i))
	}
	if len(cs.byID) != maxAbsentClients || cs.absent.Len() != maxAbsentClients {
		t.Errorf("got %d clients, %d of them absent; want the limit for both", len(cs.byID), cs.absent.Len())
	}
	if cs.byID["client-000000999"] != nil || cs.byID["client-000001000"] == nil {
		t.Error("want exactly the 1000 longest-absent clients forgotten")
	}
}

func TestRenamedClientIsForgottenUnderBothNames(t *testing.T) {
	t.Parallel()
	cs, conn := new(clientTable), &Conn{}
	renamed := cs.rename(cs.open(withID("anna"), 1, conn), "team-a", 1, 0)
	if cs.giveUp(renamed, 1) != conn {
		t.Error("the connection did not move to the new identity")
	}
	cs.close(renamed, 1, 0)
	cs.prune(lockcore.Instant(0).Add(ClientRetention))
	if got := len(cs.byID); got != 0 {
		t.Errorf("got %d remembered clients, want 0", got)
	}
}
