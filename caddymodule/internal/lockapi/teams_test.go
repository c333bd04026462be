package lockapi

import (
	"crypto/sha256"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

func (s *server) wantText(a *answer, text string) {
	s.Helper()
	if !strings.Contains(a.Body.String(), text) {
		s.Errorf("got %s, want %s", a.Body, text)
	}
}

func TestConflictNamesTheWaiterThatCausesIt(t *testing.T) {
	run(t, nil, func(s *server) {
		s.want(200, "POST /k?shared&name=reader")
		_, hangUp := s.start("POST /k?wait=20s&name=writer@web2")
		defer hangUp()
		time.Sleep(3 * time.Second)
		s.wantText(s.want(409, "POST /k?shared"), "a waiter is next: writer on web2 has waited for 3s")
		s.wantText(s.want(409, "POST /k?limit=2"), "a waiter is next")
		s.wantText(s.want(409, "POST /k"), "held by reader")
	})
}

func TestRefusalsByLimitRulesNameTheirCause(t *testing.T) {
	run(t, func(o *replication.Options) {
		o.Access = (&access.Policy{
			Limits: []access.FixedLimit{{Holders: 5, Key: "pool"}},
			Clients: []access.Client{{
				Name: "shop", Tokens: []access.TokenHash{sha256.Sum256([]byte(shopToken))},
				Grants: []access.Grant{{Right: access.AcquireShared, Key: "pool"}, {Right: access.AcquireShared, Key: "doc"}},
			}},
		}).Rules()
	}, func(s *server) {
		s.want(200, "POST /pool?limit=5", asShop)
		a := s.wantProblem(400, "bad-limit", "POST /pool?limit=3", asShop)
		if !strings.Contains(a.Detail, "an access rule fixes") || strings.Contains(a.Detail, "Idempotency") {
			s.Errorf("got %s, want only the rule as the cause", a.Body)
		}
		s.wantText(s.want(400, "POST /pool?shared", asShop, "Idempotency-Key: 1"), "Or this Idempotency-Key")
		s.wantText(s.want(403, "POST /doc", asShop), "pass shared")
		s.wantText(s.want(403, "POST /pool", asShop), "the limit that a rule fixes")
		if a := s.want(403, "POST /other", asShop); strings.Contains(a.Body.String(), "shared") {
			s.Errorf("got %s, want no advice to share a key without any right", a.Body)
		}
	})
}

func TestUnusualKeyIsUsedWithAWarning(t *testing.T) {
	run(t, nil, func(s *server) {
		s.wantText(s.want(200, "POST /jobs/*"), "is not a wildcard")
		s.wantText(s.want(200, "GET /cafe%CC%81"), "NFC")
		if a := s.want(200, "POST /jobs/a-1"); strings.Contains(a.Body.String(), "warning") {
			s.Errorf("got %s, want no warning", a.Body)
		}
	})
}

func TestCallersWithOneNameAreNoDeadlock(t *testing.T) {
	run(t, nil, func(s *server) {
		s.want(200, "POST /a?name=shop")
		s.want(200, "POST /b")
		first, _ := s.start("POST /b?name=shop&wait=15s")
		second, _ := s.start("POST /a?wait=15s")
		time.Sleep(10 * time.Second)
		if found := s.node.Stats().Deadlocks; len(found) > 0 {
			s.Errorf("got %+v", found)
		}
		<-first
		<-second
		records := s.node.History(replication.HistoryQuery{Key: "b", Limit: 1}).Records
		if len(records) != 1 || wire.ClientName(records[0].Who.Client) != "shop" || wire.ClientName(records[0].Holders[0].Who.Client) != defaultName {
			s.Errorf("got %+v, want the names of the waiter and the holder", records)
		}
	})
}

func TestCallersWithOneNameMayFillTheQueue(t *testing.T) {
	run(t, func(o *replication.Options) { o.MaxWaitersPerKey = 16 }, func(s *server) {
		s.want(200, "POST /k")
		for range 16 {
			s.start("POST /k?name=shop&wait=1s")
		}
		s.wantState(1, 16)
		s.wantProblem(429, "too-many-waiters", "POST /k?wait=1s")
	})
}

func TestRefusalsNameTheMaximumAndTheMissingScheme(t *testing.T) {
	run(t, func(o *replication.Options) {
		o.Access = (&access.Policy{Clients: []access.Client{{
			Name: "shop", Tokens: []access.TokenHash{sha256.Sum256([]byte(shopToken))},
			Grants: []access.Grant{{Right: access.Acquire, Prefix: true}},
		}}}).Rules()
	}, func(s *server) {
		s.wantText(s.want(400, "POST /k?lease=999h", asShop), "allows 24h")
		s.wantText(s.want(401, "POST /k", "Authorization: "+shopToken), "does not begin with Bearer")
		s.wantText(s.want(401, "POST /k"), "without credentials")
	})
}
