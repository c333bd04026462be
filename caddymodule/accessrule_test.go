package caddymodule

import (
	"strings"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication/access"
)

// twoTeams returns an access block with the given lines and the clients team-a and team-b.
func twoTeams(lines string) string {
	return "access {\nallow query *\n" + lines + "\nclient team-a {\ntoken_sha256 " + hashOf([]byte("a")) +
		"\n}\nclient team-b {\ntoken_sha256 " + hashOf([]byte("b")) + "\n}\n}"
}

func TestRuleCredentialAndQuotaErrors(t *testing.T) {
	t.Setenv("LOCK_TEST_DATED", "token_sha256 "+hashOf(nil)+" until 2099-01-01")
	client := func(options string) string {
		return "access {\nclient backup {\nallow acquire *\n" + options + "\n}\n}"
	}
	token := "token_sha256 " + hashOf(nil)
	for _, c := range []struct{ options, want string }{
		{twoTeams("deny"), "option deny is incomplete; write acquire, acquire_shared, release or query and the keys, such as 'deny acquire backup/*'"},
		{twoTeams("limit"), "option limit is incomplete; write the number of holders and then the keys"},
		{twoTeams("limit 5"), "option limit is incomplete"},
		{twoTeams("limit pool 5"), "option limit cannot be 'pool'; write the number of holders and then the keys"},
		{twoTeams("limit * doc"), "option limit cannot be '*'; write a number, or give readers the right acquire_shared"},
		{twoTeams("limit 0 pool"), "access has a limit of 0 holders; write a number from 1 to 1000000"},
		{twoTeams("limit 1000001 pool"), "access has a limit of 1000001 holders"},
		{twoTeams("limit 5 pool // why"), "option limit has '//', which does not make a comment"},
		{twoTeams("limit 5 a, b"), "option limit has the key 'a,'"},
		{twoTeams("limit 5 */pool"), "access has a limit for '*/pool'; use * only at the end"},
		{twoTeams("limit 5 {identity}/pool"), "access has a limit for '{identity}/pool', which would not bind other clients"},
		{twoTeams("limit 5 pool\nlimit 6 pool"), "access has the limits 5 and 6 for 'pool'; keep one"},
		{twoTeams("deny read x"), "option deny cannot be 'read'"},
		{twoTeams("deny acquire */x"), "access denies '*/x'; use * only at the end"},
		{twoTeams(`deny acquire ""`), "access denies a key of 0 bytes; the length must be 1 to 1024"},
		{twoTeams("allow acquire {identity}*"), "access allows '{identity}*', which for a client team-1 would also match the keys of team-10; put a separator between {identity} and *, such as '{identity}/*'"},
		{"access {\nallow acquire {identity}/*\nclient a {\n" + token + "\n}\nclient a/b {\n" + token + "\n}\n}", "access lets the client 'a' use all keys that start with 'a/' through a rule with {identity}, including the keys of the client 'a/b'; rename one of them"},

		{client("certificate issuer.common_name Example CA"), `option certificate has 'CA' after the issuer.common_name 'Example', which is not a field; use a field such as subject.common_name, or quote a value that contains spaces, as in "Example CA"`},
		{client("certificate issuer.common_name CA subject.common_name"), "option certificate has the field subject.common_name without a value; add the value to match"},
		{client("certificate issuer.common_name CA fingerprint abc"), "has the certificate fingerprint 'abc'; write a SHA-256"},

		{client("certificate issuer.common_name CA and subject.common_name a"), "option certificate has 'and' between its fields; remove it"},
		{"access {\nallow query *\nclient team-* {\nmax_keys 1\n}\n}", "access client 'team-*' has no credential, and a client block cannot cover several clients; use 'quota team-* { … }'"},

		{client(token + " till 2027-03-31"), "option token_sha256 has the date '2027-03-31' among its values; write until before it, as in 'until 2027-03-31'"},
		{client("token_sha256"), "option token_sha256 has no value; add the hash that 'caddylock access-token' prints"},
		{client("token_sha256 until 2027-03-31"), "option token_sha256 has no value"},
		{client(token + " until"), "option token_sha256 has 0 values after until; write one date there, such as 'until 2027-03-31'"},
		{client(token + " until 31 March 2027"), "has 3 values after until; write one date there"},
		{client(token + " until 31.03.2027"), "access client 'backup' has an invalid date after until: '31.03.2027' is not a valid date; write the last day, such as 2027-03-31, or a time with its zone, such as 2027-03-31T12:00:00Z"},
		{client(token + " until 2027-02-30"), "until: '2027-02-30' is not a valid date"},
		{client(token + " until 2027-03-31T12:00:00"), "until: '2027-03-31T12:00:00' is not a valid date"},
		{client(token + " until " + accessToken), "has an invalid date after until: expected a date; write the last day"},
		{client("token_sha256 {env.LOCK_TEST_DATED} until 2027-03-31"), "has a token_sha256 with two dates, one of them in a placeholder; write one"},
		{client(token + " until 2027-03-31\n" + token + " until 2027-04-30"), "has the same token_sha256 with two dates; write it once"},
		{client(token + "\n" + token + " until 2027-04-30"), "has the same token_sha256 with two dates"},

		{client(token + "\nmax_keys 0"), "option max_keys cannot be '0'; write a whole number above 0, such as 'max_keys 1000', or leave it out"},
		{client(token + "\nmax_waiters -1"), "option max_waiters cannot be '-1'"},
		{client(token + "\nmax_keys 20000000"), "access client 'backup' has the quota max_keys 20000000, more than the server-wide limit of 10000000; lower it, or raise max_keys in the global lock block"},
		{client(token+"\nmax_lease 2h") + "\nmax_lease 1h", "has the quota max_lease 2h, more than the server-wide limit of 1h"},
		{twoTeams("quota {\nmax_keys 1\n}"), "option quota names no client; add a name or a pattern, such as 'quota team-* { … }'"},
		{twoTeams("quota team-*"), "access quota 'team-*' has no limit; add max_keys, max_waiters, max_connections or max_lease"},
		{twoTeams("quota team-* {\nmax_locks 1\n}"), "option quota 'team-*' has no option 'max_locks'; write one of max_keys, max_waiters, max_connections, max_lease"},
		{twoTeams("quota team-a, team-b {\nmax_keys 1\n}"), "option quota has 'team-a,' with the character , in it; separate names or patterns with spaces"},
		{twoTeams("quota *-a {\nmax_keys 1\n}"), "access quota '*-a' has * before its end; use * only at the end"},
		{twoTeams("quota team-* {\nmax_keys 1\n}\nquota team-a team-* {\nmax_keys 1\n}"), "access quota 'team-*' appears twice; merge the two blocks"},
		{twoTeams("quota * {\nmax_connections 100001\n}"), "access quota '*' has the quota max_connections 100001, more than"},
		{"access {\nallow query *\nclient anonymous {\n" + token + "\n}\nquota anonymous {\nmax_keys 1\n}\n}", "access quota 'anonymous' could mean the client of that name or all anonymous clients"},
	} {
		err := validateCaddyfile(appConfig(c.options))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(strings.ToLower(err.Error()), accessToken) {
			t.Errorf("%s\nerror: %v\nwant:  %s", c.options, err, c.want)
		}
	}
}

func TestJSONQuotasAreValidated(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"max_keys": -1}`:      "access client 'a' has the quota max_keys -1; write a value above 0, or leave it out for no limit",
		`{"max_lease": 30}`:     `access.clients[0].max_lease is 30: a number without a unit means nanoseconds; write "30s" for seconds`,
		`{"max_lease": "30ns"}`: `access client 'a' has the quota max_lease 30ns; write a duration with its unit, such as "1h"`,
		`{"max_lease": "1m"}`:   "",
	} {
		fields := strings.Trim(text, "{}")
		err := validate([]byte(`{"apps": {"lock": {"access": {"clients": [{"name": "a", "token_sha256": ["` + hashOf(nil) + `"], "allow": {"acquire": ["*"]}, ` + fields + `}]}}}}`))
		if err == nil != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s\nerror: %v\nwant:  %s", text, err, want)
		}
	}
}

func rulesOf(t *testing.T, config string) *access.Rules {
	t.Helper()
	rules, err := adaptApp(t, config).Access.rules(caddy.NewReplacer())
	must(t, err)
	return rules
}

func TestLimitsAndReadersReachTheRules(t *testing.T) {
	t.Parallel()
	rules := rulesOf(t, twoTeams("allow acquire_shared pools/*\nlimit 010 pools/*\nclient owner {\ntoken_sha256 "+hashOf(nil)+"\nlimit 1 pools/a\n}"))
	terms := rules.Terms("owner", []byte("pools/a"), 10)
	if terms.Own.Text() != "limit 1 pools/a" || terms.Shared.Text() != "limit 10 pools/*" || !rules.OnlyShares("owner", []byte("pools/a")) {
		t.Errorf("got %+v, want both limits and a right to share", terms)
	}
}

func TestAccessTokenExpiryFormats(t *testing.T) {
	dated := "token_sha256 " + hashOf(nil)
	t.Setenv("LOCK_TEST_DATED", "LOCK_ACCESS_TOKEN=x\n"+dated+" until 2027-03-31\n")
	t.Setenv("LOCK_TEST_LINES", "LOCK_ACCESS_TOKEN=x\n"+dated+"\n")
	midnight := time.Date(2027, 4, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		line string
		want time.Time
	}{
		{dated + " until 2027-03-31", midnight}, {dated + " UNTIL “2027‑03‑31”", midnight}, {dated + ` until "2027-03-31T24:00:00Z"`, time.Time{}},
		{dated + " until 2027-04-01T02:00:00+02:00", midnight}, {dated + " until 2027-04-01t00:00z", midnight},
		{"token_sha256 {env.LOCK_TEST_DATED}", midnight}, {"token_sha256 {env.LOCK_TEST_LINES} until 2027-03-31", midnight},
	} {
		rules, err := adaptApp(t, "access {\nclient a {\n"+c.line+"\nallow acquire *\n}\n}").Access.rules(caddy.NewReplacer())
		if c.want.IsZero() {
			if err == nil {
				t.Errorf("%s: got no error", c.line)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", c.line, err)
			continue
		}
		if ends := rules.TokenExpiries(c.want, c.want.Add(1)); len(ends) != 1 || ends[0].Identity != "a" {
			t.Errorf("%s: got expiries %v, want %v", c.line, rules.TokenExpiries(time.Time{}, c.want.AddDate(9, 0, 0)), c.want)
		}
	}
}

func TestQuotaPatternsSelectClients(t *testing.T) {
	t.Parallel()
	rules := rulesOf(t, twoTeams("quota team-* {\nmax_keys 5\nmax_lease 1m\n}\nquota team-b {\nmax_keys 6\n}\nquota anonymous {\nmax_connections 7\n}"))
	for identity, want := range map[string]access.Quota{
		"team-a": {MaxKeys: 5, MaxLease: time.Minute}, "team-b": {MaxKeys: 6, MaxLease: time.Minute}, "": {MaxConnections: 7},
	} {
		if got := rules.QuotaOf(identity); got != want {
			t.Errorf("%q has %+v, want %+v", identity, got, want)
		}
	}
}
