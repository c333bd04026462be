package access

import (
	"slices"
	"strings"
	"testing"
)

func TestRulesKnowTheirClients(t *testing.T) {
	t.Parallel()
	rules := NewRules([]Grant{all(Query)}, []Client{{Name: "backup"}})
	if !rules.Knows("backup") || rules.Knows("former") || rules.Knows("") || (*Rules)(nil).Knows("backup") {
		t.Error("Knows must be true for the configured client only")
	}
}

func TestOneGrantIsEnoughForAnyRight(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		client *Client
		may    bool
	}{
		{nil, false}, {&Client{}, false}, {&Client{Grants: []Grant{{Key: "k"}}}, false}, {&Client{Grants: []Grant{{Right: Query, Key: "k"}}}, true},
	} {
		if got := c.client.HasAnyRight(); got != c.may {
			t.Errorf("%+v: MayAnything() = %t, want %t", c.client, got, c.may)
		}
	}
}

func TestEquivalentRulesHaveSameDigest(t *testing.T) {
	t.Parallel()
	office := func() *Policy {
		return &Policy{
			Grants:  []Grant{all(Query), {Right: Acquire, Key: "public/", Prefix: true}},
			Clients: []Client{{Name: "a", Tokens: []TokenHash{*hashOf("1"), *hashOf("2")}}, {Name: "b", Tokens: []TokenHash{*hashOf("3")}, Quota: Quota{MaxKeys: 3}}},
			Quotas:  []PatternQuota{{Pattern{Prefix: true}, Quota{MaxKeys: 1}}, {Pattern{}, Quota{MaxKeys: 1}}},
		}
	}
	want := office().Rules().Digest()
	reordered := office()
	slices.Reverse(reordered.Grants)
	slices.Reverse(reordered.Clients)
	slices.Reverse(reordered.Clients[1].Tokens)
	slices.Reverse(reordered.Quotas)
	if got := reordered.Rules().Digest(); got != want {
		t.Errorf("reordering changed the digest from %s to %s", want, got)
	}
	seen := map[string]string{want: "the rules", (*Rules)(nil).Digest(): "no rules"}
	for what, change := range map[string]func(p *Policy){
		"a grant": func(p *Policy) { p.Grants[0].Right = Release }, "a key": func(p *Policy) { p.Grants[1].Prefix = false },
		"a name": func(p *Policy) { p.Clients[0].Name = "c" }, "a token": func(p *Policy) { p.Clients[0].Tokens[0][5]++ },
		"a client's quota": func(p *Policy) { p.Clients[1].Quota.MaxKeys++ }, "a quota": func(p *Policy) { p.Quotas[0].Quota.MaxLease++ },
		"the pattern of a quota": func(p *Policy) { p.Quotas[1].Pattern.Name = "a" },
		"an operator":            func(p *Policy) { p.Operators = []Operator{{Users: []string{"anna"}}} },
		"no client":              func(p *Policy) { p.Clients = nil },
		"a certificate":          func(p *Policy) { p.Clients[0].Certificates = []Field{{"serial", "1"}} },
	} {
		p := office()
		change(p)
		got := p.Rules().Digest()
		if other, ok := seen[got]; ok || strings.Contains(got, " ") {
			t.Errorf("with %s changed the digest is %s, as with %s", what, got, other)
		}
		seen[got] = what
	}
}

func TestCombinationNeedsAllFields(t *testing.T) {
	t.Parallel()
	authority, name, other := Field{"issuer.common_name", "CA"}, Field{"subject.common_name", "a"}, Field{"serial", "1"}
	rules := NewRules(nil, []Client{{Name: "a", Combinations: [][]Field{{authority, name}}, Certificates: []Field{other}}})
	for _, c := range []struct {
		shown fakeCert
		want  string
	}{
		{fakeCert{authority: true}, ""}, {fakeCert{name: true}, ""}, {fakeCert{authority: true, name: true}, "a"}, {fakeCert{other: true}, "a"}, {fakeCert{}, ""},
	} {
		if client := rules.Identify(&Credentials{Certificate: c.shown}); client.Name != c.want {
			t.Errorf("%v identifies %q, want %q", c.shown, client.Name, c.want)
		}
	}
}

func TestForeignLockNeedsReleaseRight(t *testing.T) {
	t.Parallel()
	rules := NewRules(nil, []Client{{Name: "a"}, {Name: "b"}})
	for _, c := range []struct {
		identity, holder string
		want             Right
	}{
		{"a", "a", Acquire | AcquireShared | Release}, {"a", "b", Release}, {"", "b", Release},
		{"a", "", Acquire | Release}, {"", "", Acquire | AcquireShared | Release}, {"a", "former", Acquire | Release},
	} {
		if got := rules.RightsToRelease(c.identity, c.holder); got != c.want {
			t.Errorf("client %q, holder %q: got the rights %b, want %b", c.identity, c.holder, got, c.want)
		}
	}
}

func TestDigestKeepsOrderOfAmbiguousClients(t *testing.T) {
	t.Parallel()
	digests := func(a, b Field) (string, string) {
		clients := []Client{{Name: "a", Certificates: []Field{a}}, {Name: "b", Certificates: []Field{b}}}
		one := NewRules(nil, clients).Digest()
		slices.Reverse(clients)
		return one, NewRules(nil, clients).Digest()
	}
	if one, other := digests(Field{"subject.common_name", "a"}, Field{"subject.common_name", "b"}); one != other {
		t.Error("the digest depends on the order, although no certificate matches both clients")
	}
	if one, other := digests(Field{"subject.common_name", "a"}, Field{"san.dns_names", "b"}); one == other {
		t.Error("the digest ignores the order, although a certificate may match both clients")
	}
}
