package api

import (
	"errors"
	"net/http"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/campaign"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

func TestWaiterIsRemovedByItsIDAndOnlyWithTheRight(t *testing.T) {
	s := newServer(t)
	s.acquire("own/k")
	s.addWaiter("own/k")
	ended := s.addWaiter("own/k")

	var detail adminapi.Detail
	s.request(http.MethodGet, "/lock/keys/own/k", &detail)
	second := detail.Queue[1]
	if !detail.MayRemoveWaiters || second.Place != 2 || second.Wants.Raw() != "own/k" || *second.BlockedBy.Who != detail.Holder {
		t.Fatalf("got %+v, want a second waiter that the holder blocks", detail)
	}

	const route = "/lock/keys/own/k?waiter="
	s.wantError(http.MethodDelete, route, http.StatusBadRequest, "the waiter is empty; pass its id from the queue")
	s.wantError(http.MethodDelete, route+second.ID+"&token=1", http.StatusBadRequest, "waiter cannot be combined with token or through; use only one")
	s.wantError(http.MethodDelete, "/lock/keys/other?waiter="+second.ID, http.StatusNotFound, replication.ErrNotWaiting.Error())

	var removed adminapi.Waiter
	s.request(http.MethodDelete, route+second.ID, &removed)
	if err := <-ended; removed.ID != second.ID || !errors.Is(err, client.ErrRemoved) {
		t.Errorf("got %+v and %v, want the second waiter and ErrRemoved", removed, err)
	}

	s.actAsOperator()
	s.wantError(http.MethodDelete, route+detail.Queue[0].ID, http.StatusForbidden,
		`operator 'anna' may not remove a waiter for the key "own/k"; to allow it, add 'allow force_release' for this key to the operator's block in access`)
}

func TestContendedKeyNamesItsFirstWaiterThatIsNoCandidate(t *testing.T) {
	s := newServer(t)
	s.acquire("k")
	s.addWaiter("k", client.WithWait(campaign.Wait))
	s.addWaiter("k")

	var contended adminapi.Contended
	s.request(http.MethodGet, "/lock/contended", &contended)
	if got := contended.Longest; len(got) != 1 || got[0].Waiters != 1 || got[0].First == nil || got[0].First.Place != 2 {
		t.Errorf("got %+v, want one waiter, in the second place", got)
	}
}

func TestRemovingAPoolsWaiterNeedsTheRightOnEveryMember(t *testing.T) {
	s := newServer(t)
	if _, err := s.newClient().AcquireAny(t.Context(), []string{"a", "b"}); err != nil {
		t.Fatal(err)
	}

	v := view{node: s.node, operator: new(access.Operator)}
	for _, key := range []string{"{a,b}", "a", "b"} {
		v.operator.Grants = append(v.operator.Grants, access.Grant{Right: access.ForceRelease, Key: key})
		if got := v.mayRemoveWaiters("{a,b}"); got != (key == "b") {
			t.Errorf("with %+v: got %t", v.operator.Grants, got)
		}
	}
}

func TestBlockerAtAHiddenKeyIsNotNamed(t *testing.T) {
	v := view{operator: &access.Operator{Client: access.Client{Grants: []access.Grant{{Right: access.Look, Key: "own/", Prefix: true}}}}}
	got := v.waitOf(replication.Wait{
		Wants:   replication.Wants{Key: "own/{0..1}", Take: 1},
		Blocker: &replication.Blocker{Who: lockcore.Owner{Identity: "hr"}, Claim: replication.Wants{Key: "{pay,own/0}", Take: 2}},
	})
	if want := (adminapi.Blocker{Reason: adminapi.BlockedByWaiter, Text: "behind an earlier waiter"}); *got.BlockedBy != want {
		t.Errorf("got %+v, want %+v", *got.BlockedBy, want)
	}
}
