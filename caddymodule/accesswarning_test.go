package caddymodule

import (
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication/access"
)

func TestIneffectiveRulesLogWarnings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		config string
		want   []string
	}{
		{twoTeams("allow acquire {identity}/* {user1000}.x"), nil},
		{twoTeams("deny query a"), nil},
		{twoTeams("operator nobody"), nil},
		{twoTeams("allow acquire_shared pool\nlimit 5 pool"), nil},
		{twoTeams("allow acquire *\nallow acquire_shared doc"), []string{"access-rule-loose"}},
		{twoTeams("allow acquire *\nlimit 5 pool?"), []string{"access-key-unusual"}},
		{twoTeams("deny query *"), []string{"access-rules-denied"}},
		{twoTeams("client copy {\ntoken_sha256 " + hashOf([]byte("copied")) + "\n}\nclient paste {\ntoken_sha256 " + hashOf([]byte("copied")) + "\n}"),
			[]string{"access-credential-twice"}},
		{twoTeams("allow acquire {client}/* !x"), []string{"access-key-unusual", "access-key-unusual"}},
		{twoTeams("client old {\ntoken_sha256 " + hashOf([]byte("old")) + " until 2020-01-01\n}"), []string{"access-token-over"}},
	} {
		core, logs := observer.New(zap.WarnLevel)
		if _, err := adaptApp(t, c.config).resolve(1e6, zap.New(core)); err != nil {
			t.Errorf("%s: %v", c.config, err)
		}
		var got []string
		for _, entry := range logs.All() {
			got = append(got, entry.ContextMap()["event"].(string))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s\ngot warnings %q, want %q", c.config, got, c.want)
		}
	}
}

func TestRulesLoadWithAWarningAfterAccessIsTakenAway(t *testing.T) {
	t.Parallel()
	for config, want := range map[string]string{
		"access":                      "every client is denied",
		"access {\n}":                 "every client is denied",
		"access {\ndeny acquire *\n}": "every client is denied",
		"access {\nclient a {\nallow acquire *\n}\n}": "client 'a' has no certificate or token_sha256",
		twoTeams("operator anna {\nallow look *\n}"):  "operator 'anna' has no user or certificate",
		twoTeams("operator anna {\nuser anna\n}"):     "operator 'anna' has no rights",
		twoTeams("quota team-c {\nmax_keys 1\n}"):     "quota 'team-c' matches no client; write one of team-a, team-b",
	} {
		core, logs := observer.New(zap.WarnLevel)
		s, err := adaptApp(t, config).resolve(1e6, zap.New(core))
		must(t, err)

		warnings := logs.FilterField(zap.String("event", "access-for-no-one")).All()
		if len(warnings) != 1 || !strings.Contains(warnings[0].ContextMap()["detail"].(string), want) {
			t.Errorf("%s\ngot warnings %v, want %q", config, warnings, want)
		}
		if rules := s.options.Access; rules == nil || rules.Identify(new(access.Credentials)).May(access.Acquire, []byte("x")) {
			t.Errorf("%s\nlets an anonymous client acquire", config)
		}
	}
}

func TestRuleInWindows1252LoadsWithAWarningThatNamesTheEncoding(t *testing.T) {
	t.Parallel()
	warningsFor := func(rule string) []observer.LoggedEntry {
		core, logs := observer.New(zap.WarnLevel)
		_, err := adaptApp(t, twoTeams(rule)).resolve(1e6, zap.New(core))
		must(t, err)
		return logs.All()
	}

	if warnings := warningsFor("deny acquire café/*"); len(warnings) != 0 {
		t.Errorf("UTF-8: got the warnings %v, want none", warnings)
	}
	warnings := warningsFor("deny acquire caf\xe9/*")
	if len(warnings) != 1 {
		t.Fatalf("got the warnings %v, want one", warnings)
	}
	fields := warnings[0].ContextMap()
	if fields["key"] != "caf\ufffd/*" || !strings.Contains(fields["advice"].(string), "Windows-1252") {
		t.Errorf("got %v, want the rule's key and the encoding", fields)
	}
}
