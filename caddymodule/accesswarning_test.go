package caddymodule

import (
	"slices"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestIneffectiveRulesLogWarnings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		config string
		want   []string
	}{
		{twoTeams("allow acquire {identity}/* {user1000}.x"), nil},
		{twoTeams("deny query a"), nil},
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
