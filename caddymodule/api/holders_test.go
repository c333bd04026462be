package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/testnode"
)

// share adds n holders to the key "doc" and returns their tokens.
func (s *server) share(n int, kind client.LockOption) (tokens []uint64) {
	for range n {
		tokens = append(tokens, s.acquire("doc", kind).Token())
	}
	return tokens
}

func (s *server) detail(query string) (d adminapi.Detail) {
	s.t.Helper()
	if status := s.request(http.MethodGet, "/lock/keys/doc?"+query, &d); status != http.StatusOK {
		s.t.Fatalf("%s: got status %d", query, status)
	}
	return d
}

func tokensOf(holds []adminapi.Hold) (tokens []uint64) {
	for _, h := range holds {
		tokens = append(tokens, h.Token)
	}
	return tokens
}

func TestPagesListEveryHolderOnce(t *testing.T) {
	s := newServer(t)
	want := s.share(12, client.Shared())
	for _, limit := range []int{1, 5, 6, 12, 13} {
		got := []uint64{0}
		for more := true; more; {
			d := s.detail(fmt.Sprintf("limit=%d&after=%d", limit, got[len(got)-1]))
			if d.Holders != 12 || d.Token != want[11] || len(d.Holds) == 0 || len(d.Holds) > limit {
				t.Fatalf("limit %d: got %d of %d holders and the token %d", limit, len(d.Holds), d.Holders, d.Token)
			}
			got, more = append(got, tokensOf(d.Holds)...), d.MoreHolds
		}
		if !slices.Equal(got[1:], want) {
			t.Errorf("limit %d: got %d, want %d", limit, got[1:], want)
		}
	}
	var page adminapi.Page
	s.request(http.MethodGet, "/lock/keys", &page)
	if key := page.Keys[0]; !slices.Equal(tokensOf(key.Holds), want[:holdsPerListedKey]) || !key.MoreHolds {
		t.Errorf("got the listed holders %+v, want the first ten", key.HoldList)
	}
	var status adminapi.Status
	if s.request(http.MethodGet, "/lock/status", &status); status.Held != 1 || status.Holders != 12 {
		t.Errorf("got %d keys and %d holders, want 1 and 12", status.Held, status.Holders)
	}
}

func TestHoldersAndWaitersHaveKindsAndNames(t *testing.T) {
	s := newServer(t)
	s.share(1, client.Limit(5))
	s.share(1, client.Shared())
	s.addWaiter("doc")
	s.addWaiter("doc", client.Limit(3))
	d := s.detail("")
	got := fmt.Sprint(d.Holds[0].Sharing, d.Holds[1].Sharing, d.Queue[0].Sharing, d.Queue[1].Sharing)
	if want := "{semaphore 5} {shared 0} {exclusive 0} {semaphore 3}"; got != want {
		t.Errorf("got the kinds %s, want %s", got, want)
	}
	if !strings.HasPrefix(d.Holder.ClientName, "tester") || d.Holder.Identity != "" {
		t.Errorf("got the holder %+v, want a name and no identity", d.Holder)
	}
	s.awaitAudit("granted", zap.String("client_name", d.Holder.ClientName), zap.String("kind", "semaphore"), zap.Uint32("max_holders", 5))
}

func (s *server) awaitAudit(event string, fields ...zap.Field) {
	s.t.Helper()
	poll.Until(s.t, "the audit trail has the line "+event, func() bool {
		lines := s.nodeLog.FilterMessage(event)
		for _, field := range fields {
			lines = lines.FilterField(field)
		}
		return lines.Len() == 1
	})
}

func TestForceReleaseEndsAndReportsOnlyTheNamedHolder(t *testing.T) {
	s := newServer(t)
	tokens := s.share(3, client.Shared())
	path := fmt.Sprint("/lock/keys/doc?token=", tokens[1])
	var released adminapi.Lock
	if s.request(http.MethodDelete, path, &released); released.Token != tokens[1] {
		t.Errorf("got the token %d, want %d", released.Token, tokens[1])
	}
	s.wantError(http.MethodDelete, path, http.StatusConflict, "the key is held with another token")
	if got, want := tokensOf(s.detail("").Holds), []uint64{tokens[0], tokens[2]}; !slices.Equal(got, want) {
		t.Errorf("got the holders %d, want %d", got, want)
	}
}

func TestForceReleaseThroughSparesLaterHolders(t *testing.T) {
	s := newServer(t)
	tokens := s.share(3, client.Limit(3))
	for range 5 {
		s.addWaiter("doc", client.Limit(3))
	}
	for i, through := range []uint64{tokens[1], math.MaxUint64} {
		var released adminapi.Released
		s.request(http.MethodDelete, fmt.Sprint("/lock/keys/doc?through=", through), &released)
		if left := s.detail("").Holders; released.Count != 2+i || left != 3 || s.log.Len() != 1+i {
			t.Fatalf("through %d: released %d with %d log lines and %d left; want %d, %d and 3", through, released.Count, s.log.Len(), left, 2+i, 1+i)
		}
	}
}

func TestBadHolderParametersChangeNothing(t *testing.T) {
	s := newServer(t)
	s.share(2, client.Shared())
	const path = "/lock/keys/doc?"
	s.wantError(http.MethodGet, path+"after=x", http.StatusBadRequest, `invalid after "x"; use the last token of the previous page`)
	s.wantError(http.MethodGet, path+"limit=1001", http.StatusBadRequest, `invalid limit "1001"; use a number from 1 to 1000`)
	s.wantError(http.MethodDelete, path+"through=", http.StatusBadRequest, `invalid through ""; pass the token of the lock to release`)
	s.wantError(http.MethodDelete, path+"through=1&token=1", http.StatusBadRequest, "token and through cannot be combined; use only one")
	s.wantError(http.MethodDelete, path+"through=1", http.StatusNotFound, "the key has no holder with a token up to 1")
	if got := s.detail("").Holders; got != 2 {
		t.Errorf("got %d holders, want 2", got)
	}
}

// If a slow machine uses up the minimum, the client releases the lock itself. The test then tries
// a longer one.
func TestKeptLockEndsAsReleaseDespiteWaiters(t *testing.T) {
	s := newServer(t)
	watcher := s.node.Watch(replication.Watch{Buffer: 100})
	for least := 500 * time.Millisecond; s.nodeLog.FilterField(zap.Bool("delayed", true)).Len() == 0; least *= 2 {
		if least > testTimeout {
			t.Fatal("the audit trail has no delayed release")
		}
		lock := s.acquire(least.String(), client.WithAtLeast(least))
		granted := s.addWaiter(lock.Key())
		if err := errors.Join(lock.Release(t.Context()), <-granted, s.node.AwaitAudit(t.Context())); err != nil {
			t.Fatal(err)
		}
		if stats := s.node.Stats(); stats.Expired != 0 || stats.Released == 0 {
			t.Fatalf("got %d expiries and %d releases, want only releases", stats.Expired, stats.Released)
		}
	}
	watcher.Close()
	for e := range watcher.C {
		if e.Kind == replication.EventExpired {
			t.Errorf("got the event %+v", e)
		}
	}
	if lines := s.nodeLog.FilterField(zap.String("event", "lease-expired")); lines.Len() > 0 {
		t.Errorf("got the log lines %v", lines.All())
	}
}

func TestEveryListSaysThatAHolderIsDisconnected(t *testing.T) {
	s := newServer(t)
	s.acquire("shard/1")
	dead := nodetest.Dial(t, testnode.Listen(t, s.node))
	dead.Call("H dead.web1.7Qe2mVtKx0Yp4LrWc9sNda 1")
	dead.Call("L 1 shard/0\nL 1 shard/1\nA#1 600 0 -")
	dead.HangUp()
	poll.Until(t, "the holder is disconnected", func() bool {
		var detail adminapi.Detail
		s.request(http.MethodGet, "/lock/keys/shard/0", &detail)
		return detail.Disconnected != nil && !detail.Disconnected.IsLeast
	})

	for _, route := range []string{"keys", "browse", "pools"} {
		var body json.RawMessage
		s.request(http.MethodGet, "/lock/"+route, &body)
		if strings.Count(string(body), `"token"`) != 2 || strings.Count(string(body), `"disconnected"`) != 1 {
			t.Errorf("%s: got %s, want two holders, one of them disconnected", route, body)
		}
	}
}
