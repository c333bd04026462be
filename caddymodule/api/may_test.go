package api

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/test/testnode"
)

func teamRules() *access.Rules {
	return (&access.Policy{
		Grants:  []access.Grant{{Right: access.Acquire, Key: access.Identity + "/", Prefix: true, PerIdentity: true}, {Right: access.Acquire, Key: "shared/", Prefix: true}},
		Denials: []access.Grant{{Right: access.Acquire, Key: "shared/frozen"}},
		Clients: []access.Client{
			{Name: "team-a", Quota: access.Quota{MaxKeys: 3, MaxLease: time.Hour}},
			{Name: "team-b", Grants: []access.Grant{{Right: access.Release, Key: "shared/", Prefix: true}}},
		},
	}).Rules()
}

func TestMayReportsDecidingRule(t *testing.T) {
	s := newServer(t)
	options := replication.DefaultOptions()
	options.Access = teamRules()
	s.node.Reconfigure(testnode.Settings(options))
	for _, c := range []struct {
		query   string // identity op key holder
		allowed bool
		because string
	}{
		{"team-a acquire team-a/x", true, "'allow acquire {identity}/*' for all clients"},
		{"team-b acquire team-a/x", false, "no rule allows it"},
		{"anonymous acquire anonymous/x", false, "no rule allows it"},
		{"anonymous acquire shared/x", true, "'allow acquire shared/*' for all clients"},
		{"team-a acquire shared/frozen", false, "'deny acquire shared/frozen' for all clients"},
		{"team-a release shared/x", true, "'allow acquire shared/*' for all clients"},
		{"team-a release shared/x team-b", false, "no rule allows it; a lock of another client needs a rule 'allow release'"},
		{"team-b keep shared/x team-a", true, "'allow release shared/*' in the block of team-b"},
		{"team-a release shared/x anonymous", true, "'allow acquire shared/*' for all clients"},
		{"anonymous release shared/x team-a", false, "no rule allows it; a lock of another client"},
		{"team-a release shared/x former", true, `the rules have no client "former", so its locks are treated as anonymous`},
		{"team-a query shared/x", false, "no rule allows it"},
	} {
		var got adminapi.AccessDecision
		status := s.request(http.MethodGet, "/lock/may?"+mayQuery(c.query), &got)
		if status != http.StatusOK || got.Allowed != c.allowed || !strings.Contains(got.Because, c.because) {
			t.Errorf("%s: status %d, %t, %s", c.query, status, got.Allowed, got.Because)
		}
		if hasQuota := strings.HasPrefix(c.query, "team-a "); hasQuota != (got.Quota != nil && *got.Quota == adminapi.Quota{MaxKeys: 3, MaxLease: adminapi.Seconds(time.Hour)}) {
			t.Errorf("%s: the quota is %+v", c.query, got.Quota)
		}
	}
	s.wantError("GET", "/lock/may?"+mayQuery("team-c acquire x"), 400, `the access rules have no client "team-c"; use one of team-a, team-b, anonymous`)
}

func TestMayJudgesTheLimitOfAnAcquire(t *testing.T) {
	t.Parallel()
	rules := (&access.Policy{
		Grants: []access.Grant{{Right: access.AcquireShared, Prefix: true}},
		Limits: []access.FixedLimit{{Holders: 5, Key: "pool"}},
	}).Rules()
	for _, c := range []struct {
		key, limit string
		allowed    bool
		because    string
	}{
		{"doc", "*", true, "'allow acquire_shared *' for all clients"},
		{"doc", "", false, "no rule allows it; 'allow acquire_shared' covers only a shared lock, or a limit that a rule fixes"},
		{"pool", "05", true, "'allow acquire_shared *' for all clients"},
		{"pool", "3", false, "'limit 5 pool' for all clients requires the limit 5"},
	} {
		got, err := AccessQuery{Op: "acquire", Key: c.key, Limit: c.limit}.Evaluate(rules)
		if err != nil || got.Allowed != c.allowed || got.Because != c.because {
			t.Errorf("%s with the limit %q: got %+v, %v", c.key, c.limit, got, err)
		}
	}
	for _, q := range []AccessQuery{{Op: "acquire", Key: "k", Limit: "0"}, {Op: "query", Key: "k", Limit: "2"}} {
		if _, err := q.Evaluate(rules); err == nil {
			t.Errorf("%+v is accepted", q)
		}
	}
}

// mayQuery turns "identity op key holder" into a query string.
func mayQuery(words string) string {
	values := make(url.Values)
	for i, word := range strings.Fields(words) {
		values.Set([]string{"identity", "op", "key", "holder"}[i], word)
	}
	return values.Encode()
}

func TestMayAllowsEverythingWithoutRules(t *testing.T) {
	s := newServer(t)
	var got adminapi.AccessDecision
	if status := s.request(http.MethodGet, "/lock/may?"+mayQuery("team-a acquire x"), &got); status != http.StatusOK || !got.Allowed || !strings.HasPrefix(got.Because, "there are no access rules") {
		t.Errorf("status %d, %+v", status, got)
	}
	if s.request(http.MethodGet, "/lock/may?"+mayQuery("anonymous release x anonymous"), &got); got.Identity != "" || got.Holder == nil || *got.Holder != "" {
		t.Errorf("got %+v, want an empty identity and holder", got)
	}
	for query, message := range map[string]string{
		"team-a take x":           `unknown operation "take"; use one of acquire, keep, release, query`,
		"team-a acquire":          `invalid key ""; use 1 to 1024 bytes without line breaks`,
		"team-a acquire x team-b": "a holder applies only to keep and release; leave it out",
	} {
		s.wantError("GET", "/lock/may?"+mayQuery(query), 400, message)
	}
}

func TestStatusListsExpiringAccessTokens(t *testing.T) {
	s := newServer(t)
	token := access.TokenHash{1}
	options := replication.DefaultOptions()
	options.Access = access.NewRules(nil, []access.Client{{Name: "team-a", Tokens: []access.TokenHash{token}, Ends: map[access.TokenHash]time.Time{token: time.Now().Add(time.Hour)}}})
	s.node.Reconfigure(testnode.Settings(options))
	var got adminapi.Status
	if s.request(http.MethodGet, "/lock/status", &got); len(got.TokenEnds) != 1 || got.TokenEnds[0].Identity != "team-a" || got.TokenEnds[0].Ended {
		t.Errorf("got %+v, want one unexpired token of team-a", got.TokenEnds)
	}
}
