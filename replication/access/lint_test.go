package access

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func perIdentity(key string) Grant {
	return Grant{Right: Acquire, Key: key, Prefix: true, PerIdentity: true}
}

func TestIdentityPlaceholderGivesEachClientItsKeys(t *testing.T) {
	t.Parallel()
	rules := NewRules([]Grant{perIdentity(Identity + "/")}, []Client{{Name: "a"}, {Name: "b*"}, {Name: Identity}})
	for _, q := range []struct {
		identity, key string
		may           bool
	}{
		{"a", "a/x", true}, {"a", "a", false}, {"a", "b*/x", false}, {"b*", "b*/x", true}, {"b*", "bc/x", false},
		{"", "/x", false}, {"", Identity + "/x", false}, {"a", Identity + "/x", false}, {Identity, Identity + "/x", true},
	} {
		if got := rules.Decide(q.identity, Acquire, []byte(q.key)).Allowed; got != q.may {
			t.Errorf("%q on %q: allowed = %t, want %t", q.identity, q.key, got, q.may)
		}
	}
	if rules.anonymous.HasAnyRight() {
		t.Error("a per-identity grant gives the anonymous client a right")
	}
}

func TestOverlappingIdentitiesAreReported(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		grants []Grant
		names  []string
		want   Overlap
	}{
		{[]Grant{perIdentity(Identity + "/")}, []string{"a/b", "ab", "a"}, Overlap{"a", "a/b", "a/"}},
		{[]Grant{perIdentity(Identity + "-")}, []string{"team-1", "team"}, Overlap{"team", "team-1", "team-"}},
		{[]Grant{perIdentity(Identity + "/"), perIdentity("x/" + Identity + "/")}, []string{"a", "x"}, Overlap{"x", "a", "x/"}},
		{[]Grant{perIdentity(Identity + "/"), perIdentity("x/" + Identity + "/")}, []string{"a", "b", "a-b"}, Overlap{}},
	} {
		p := &Policy{Grants: c.grants}
		for _, name := range c.names {
			p.Clients = append(p.Clients, Client{Name: name})
		}
		if got, ok := p.FindOverlap(); got != c.want || ok != (c.want != Overlap{}) {
			t.Errorf("%q: got %+v, want %+v", c.names, got, c.want)
		}
	}
}

func TestOverlapSearchMatchesBruteForce(t *testing.T) {
	t.Parallel()
	names := []string{"a", "b", "a/a", "ab", "a/b", "b/a", "b/", "/a"}
	keys := []string{Identity, Identity + "/", "a/" + Identity, "b" + Identity + "/", "/" + Identity}
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		p := new(Policy)
		for range 1 + r.IntN(3) {
			p.Grants = append(p.Grants, Grant{Right: Acquire, Key: keys[r.IntN(len(keys))], Prefix: r.IntN(2) == 0, PerIdentity: true})
		}
		for _, at := range r.Perm(len(names))[:2+r.IntN(2)] {
			p.Clients = append(p.Clients, Client{Name: names[at]})
		}
		if _, ok := p.FindOverlap(); ok != reaches(p) {
			t.Fatalf("seed %d: %+v: found = %t, but a search of all pairs disagrees", seed, p, ok)
		}
	}
}

func reaches(p *Policy) bool {
	for _, a := range p.Clients {
		for _, b := range p.Clients {
			for _, g := range p.Grants {
				for _, other := range p.Grants {
					mine, theirs := g.forIdentity(a.Name), other.forIdentity(b.Name)
					if a.Name != b.Name && mine.includes(&theirs) {
						return true
					}
				}
			}
		}
	}
	return false
}

func TestSharedCredentialsAreReported(t *testing.T) {
	t.Parallel()
	authority, name := Field{Name: "issuer.common_name", Value: "Example CA"}, Field{Name: "subject.common_name", Value: "a"}
	token := TokenHash{1}
	policy := Policy{Clients: []Client{
		{Name: "a", Tokens: []TokenHash{token, token}, Certificates: []Field{name}, Combinations: [][]Field{{authority, name}}},
		{Name: "b", Tokens: []TokenHash{{2}, token}, Certificates: []Field{authority}},
		{Name: "c", Certificates: []Field{name}},
		{Name: "d", Combinations: [][]Field{{name, authority}}},
	}}
	want := []SharedCredential{{"a", "b", true}, {"a", "c", false}, {"a", "d", false}}
	if got := policy.Rules().SharedCredentials(); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
