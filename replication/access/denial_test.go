package access

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestDenialWinsOverEveryGrant(t *testing.T) {
	t.Parallel()
	rules := (&Policy{
		Grants:  []Grant{all(Query)},
		Denials: []Grant{{Right: Acquire, Key: "deploy/", Prefix: true}, {Right: Query, Key: "payroll"}},
		Clients: []Client{
			{Name: "a", Grants: []Grant{all(Acquire), {Right: Acquire, Key: "deploy/prod"}}},
			{Name: "b", Grants: []Grant{all(Acquire), all(Release)}, Denials: []Grant{{Right: Acquire, Key: "x"}}},
		},
	}).Rules()
	for _, q := range []struct {
		identity string
		rights   Right
		key      string
		may      bool
		// rule and owner identify the deciding rule.
		rule, owner string
	}{
		{"a", Acquire, "deploy/prod", false, "deploy/", ""}, {"a", Acquire, "deploy", true, "", "a"},
		{"a", Acquire | Release, "deploy/prod", false, "deploy/", ""}, {"b", Acquire | Release, "deploy/prod", true, "", "b"},
		{"b", Acquire, "x", false, "x", "b"}, {"a", Acquire, "x", true, "", "a"},
		{"a", Query, "payroll", false, "payroll", ""}, {"", Query, "payroll", false, "payroll", ""}, {"", Query, "payroll/", true, "", ""},
		{"", Acquire, "deploy/prod", false, "", ""}, {"", Acquire, "x", false, "", ""},
	} {
		client := rules.named(q.identity)
		if q.identity == "" {
			client = &rules.anonymous
		}
		if got := client.May(q.rights, []byte(q.key)); got != q.may {
			t.Errorf("%q: May(%b, %q) = %t, want %t", q.identity, q.rights, q.key, got, q.may)
		}
		if d := rules.Decide(q.identity, q.rights, []byte(q.key)); d.Allowed != q.may || d.Rule.Key != q.rule || d.Owner != q.owner {
			t.Errorf("Decide returned %+v, want %+v", d, q)
		}
	}
}

func TestFullyDeniedClientHasNoRights(t *testing.T) {
	t.Parallel()
	c := &Client{Grants: []Grant{{Right: Acquire | Query, Key: "a/", Prefix: true}}, Denials: []Grant{{Right: Acquire, Prefix: true}, {Right: Query, Key: "a/b", Prefix: true}}}
	if !c.HasAnyRight() {
		t.Error("MayAnything() = false, although a/ may be queried")
	}
	if c.Denials[1].Key = "a"; c.HasAnyRight() {
		t.Error("MayAnything() = true, although all grants are denied")
	}
}

// The test also checks that the deciding rule covers the request.
func TestRuleOrderDoesNotMatter(t *testing.T) {
	t.Parallel()
	byDigest := make(map[string]string)
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		p := &Policy{Grants: randomGrants(r), Denials: randomGrants(r), Clients: []Client{{Name: "a", Grants: randomGrants(r), Denials: randomGrants(r)}}}
		reordered := &Policy{Grants: shuffled(r, p.Grants), Denials: shuffled(r, p.Denials), Clients: []Client{{Name: "a", Grants: shuffled(r, p.Clients[0].Grants), Denials: shuffled(r, p.Clients[0].Denials)}}}
		rules, other := p.Rules(), reordered.Rules()
		if rules.Digest() != other.Digest() {
			t.Fatalf("seed %d: the digest depends on the order of the rules", seed)
		}
		var table string
		for _, identity := range []string{"", "a"} {
			for rights := Right(1); rights < 8; rights++ {
				for _, key := range someKeys {
					d := rules.Decide(identity, rights, []byte(key))
					table += fmt.Sprint(d.Allowed)
					if d.Allowed != other.Decide(identity, rights, []byte(key)).Allowed {
						t.Fatalf("seed %d: %q, rights %b on %q: depends on the order", seed, identity, rights, key)
					}
					if resolved := d.Rule.forIdentity(identity); d.Rule.Right != 0 && !resolved.covers(rights, []byte(key)) || d.Allowed && d.Rule.Right == 0 {
						t.Fatalf("seed %d: %q, rights %b on %q: the rule of %+v does not cover the request", seed, identity, rights, key, d)
					}
				}
			}
		}
		if earlier, ok := byDigest[rules.Digest()]; ok && earlier != table {
			t.Fatalf("seed %d: rules with different effects have the same digest", seed)
		}
		byDigest[rules.Digest()] = table
	}
}

var someKeys = []string{"a", "a/", "a/b", "a/b/c", "b", "ab"}

func randomGrants(r *rand.Rand) []Grant {
	keys := append([]string{"", Identity + "/"}, someKeys...)
	grants := make([]Grant, r.IntN(4))
	for i := range grants {
		key := keys[r.IntN(len(keys))]
		grants[i] = Grant{Right: allRights[r.IntN(3)], Key: key, Prefix: key == "" || r.IntN(2) == 0, PerIdentity: key == Identity+"/"}
	}
	return grants
}

func shuffled(r *rand.Rand, grants []Grant) []Grant {
	reordered := make([]Grant, len(grants))
	for i, at := range r.Perm(len(grants)) {
		reordered[i] = grants[at]
	}
	return reordered
}

func TestFullyDeniedGrantsAreReported(t *testing.T) {
	t.Parallel()
	rules := (&Policy{
		Grants:  []Grant{all(Acquire), {Right: Query, Key: "a/b"}},
		Denials: []Grant{{Right: Acquire, Key: "a/", Prefix: true}},
		Clients: []Client{
			{Name: "x", Grants: []Grant{{Right: Acquire, Key: "a/b"}, {Right: Query, Key: "a/b"}}},
			{Name: "y", Grants: []Grant{{Right: Acquire, Key: "b"}}, Denials: []Grant{all(Acquire)}},
		},
	}).Rules()
	var got []string
	for _, d := range rules.ShadowedGrants() {
		got = append(got, d.Owner+" "+d.Rule.Text())
	}
	if want := []string{"x acquire a/b", "y acquire b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
