package api

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

func viewOfOwnKeys() *view {
	policy := access.Policy{Operators: []access.Operator{{Client: access.Client{Name: "anna", Grants: []access.Grant{{Right: access.Look, Key: "own/", Prefix: true}}}}}}
	return &view{operator: &policy.Rules().Operators()[0]}
}

func TestDeadlockWithHiddenKeyIsNotShown(t *testing.T) {
	t.Parallel()
	got := viewOfOwnKeys().deadlocks([]replication.Deadlock{
		{Waits: []replication.BlockedWait{{Key: "own/a"}, {Key: "secret"}}},
		{Waits: []replication.BlockedWait{{Key: "own/b"}, {Key: "own/c"}}},
	})
	if len(got) != 1 || got[0].Waits[0].Text != "own/b" {
		t.Errorf("got %+v, want only the circle of own/b", got)
	}
}

func TestVisibleMonitoredKeysAreOverdueAfterTheirInterval(t *testing.T) {
	t.Parallel()
	now := time.Now()
	early, late := now.Add(-2*time.Hour), now.Add(-time.Minute)
	var overdue []string
	for _, k := range viewOfOwnKeys().monitored([]replication.MonitoredKey{
		{Key: "secret", Interval: time.Hour, Since: early},
		{Key: "own/never", Interval: time.Hour, Since: early},
		{Key: "own/new", Interval: time.Hour, Since: late},
		{Key: "own/skipped", Interval: time.Hour, Since: early, LastGrant: early},
		{Key: "own/ran", Interval: time.Hour, Since: early, LastGrant: late},
		{Key: "own/no-interval", Since: early},
	}, now) {
		if k.Overdue {
			overdue = append(overdue, k.Text)
		}
	}
	if want := []string{"own/never", "own/skipped"}; !slices.Equal(overdue, want) {
		t.Errorf("got %q, want %q", overdue, want)
	}
}

func TestTeamSeesItsDeniedJobWithoutTheRunsOfOthers(t *testing.T) {
	t.Parallel()
	now := time.Now()
	v := view{operator: &access.Operator{Client: access.Client{Name: "billing"}, IsClient: true}}
	got := v.monitored([]replication.MonitoredKey{
		{Key: "lost", Interval: time.Minute, DeclaredBy: "billing", DeclaredAt: now.Add(-time.Hour), LastGrant: now, LastFailure: now},
		{Key: "failed", DeclaredBy: "billing", DeclaredAt: now, LastGrant: now, LastFailure: now},
		{Key: "foreign", DeclaredBy: "search"},
		{Key: "anonymous"},
	}, now)
	if len(got) != 2 || !got[1].Failing || !got[0].Overdue || got[0].LastGrant != nil || got[0].Failing {
		t.Errorf("got %+v, want an overdue job without runs, and the team's own failure", got)
	}
}

func TestKeysAreSelectedByHolder(t *testing.T) {
	s := newServer(t)
	s.actAsOperator()
	s.acquire("own/alone")
	s.acquire("own/shared", client.Shared())
	s.acquire("secret")
	s.locks = s.newClient()
	s.acquire("own/shared", client.Shared())
	s.acquire("own/other")
	lock, _, _ := s.node.Lock("own/alone")
	for holder, want := range map[string][2]int{lock.Holder.Client: {2, 2}, "tester": {3, 3}, "ESTE": {0, 3}, "nobody": {0, 0}} {
		var page adminapi.Page
		var directory Directory
		s.request(http.MethodGet, "/lock/keys?holder="+holder, &page)
		s.request(http.MethodGet, "/lock/browse?holder="+holder, &directory)
		if got := [2]int{len(page.Keys), directory.Total}; got != want {
			t.Errorf("%s: /keys and /browse found %d keys, want %d", holder, got, want)
		}
	}
}

func TestLockThatWaitsOutItsTimeIsFinished(t *testing.T) {
	s := newServer(t)
	lock := s.acquire("job", client.WithAtLeast(time.Minute))
	for _, want := range []bool{false, true} {
		var detail adminapi.Detail
		if s.request(http.MethodGet, "/lock/keys/job", &detail); detail.Finished != want {
			t.Errorf("finished is %t, want %t", detail.Finished, want)
		}
		_ = lock.Release(t.Context())
	}
}
