package access

import (
	"slices"
	"testing"
)

func TestJudgeAcquire(t *testing.T) {
	t.Parallel()
	rules := (&Policy{
		Denials: []Grant{{Right: Acquire, Key: "frozen"}, {Right: AcquireShared, Key: "mutex"}},
		Limits:  []FixedLimit{{5, "pools/", true}, {9, "pools/big/", true}, {2, "pools/big/not", false}},
		Clients: []Client{
			{Name: "writer", Grants: []Grant{{Right: Acquire, Prefix: true}}, Limits: []FixedLimit{{1, "pools/own", false}}},
			{Name: "reader", Grants: []Grant{{Right: AcquireShared, Prefix: true}}, Limits: []FixedLimit{{1, "pools/own", false}}},
		},
	}).Rules()
	const shared = unlimited
	for _, c := range []struct {
		key            string
		limit          uint32
		writer, reader Verdict
	}{
		{"doc", 0, Allowed, NoRight}, {"doc", 2, Allowed, NoRight}, {"doc", shared, Allowed, Allowed},
		{"frozen", 0, NoRight, NoRight}, {"frozen", 2, NoRight, NoRight}, {"frozen", shared, NoRight, NoRight},
		{"mutex", 0, Allowed, NoRight}, {"mutex", 2, NoRight, NoRight}, {"mutex", shared, NoRight, NoRight},
		{"pools/a", 5, Allowed, Allowed}, {"pools/a", 0, WrongLimit, NoRight},
		{"pools/a", 3, WrongLimit, WrongLimit}, {"pools/a", shared, WrongLimit, WrongLimit},
		{"pools/big/a", 9, Allowed, Allowed}, {"pools/big/a", 5, WrongLimit, WrongLimit}, {"pools/big/not", 2, Allowed, Allowed},
		{"pools/own", 0, Allowed, NoRight}, {"pools/own", 5, Allowed, Allowed},
	} {
		for name, want := range map[string]Verdict{"writer": c.writer, "reader": c.reader} {
			if got := rules.named(name).JudgeAcquire([]byte(c.key), c.limit); got != want {
				t.Errorf("%s acquires %s with the limit %d: got verdict %d, want %d", name, c.key, c.limit, got, want)
			}
		}
	}
}

func TestDigestTellsLimitsAndReadersApart(t *testing.T) {
	t.Parallel()
	writer, reader := Grant{Right: Acquire, Prefix: true}, Grant{Right: AcquireShared, Key: "k"}
	var digests []string
	for _, p := range []Policy{
		{Grants: []Grant{writer}},
		{Grants: []Grant{reader}},
		{Grants: []Grant{{Right: Acquire, Key: "k"}}},
		{Grants: []Grant{writer}, Denials: []Grant{reader}},
		{Grants: []Grant{writer}, Limits: []FixedLimit{{5, "k", false}}},
		{Grants: []Grant{writer}, Limits: []FixedLimit{{6, "k", false}}},
		{Clients: []Client{{Name: "a"}}},
		{Clients: []Client{{Name: "a", Limits: []FixedLimit{{5, "k", false}}}}},
	} {
		digest := p.Rules().Digest()
		if slices.Contains(digests, digest) {
			t.Errorf("%+v has the digest of other rules", p)
		}
		digests = append(digests, digest)
	}
	if got := NewRules([]Grant{writer, reader}, nil).Digest(); got != digests[0] {
		t.Error("a grant that another includes changes the digest")
	}
}

func TestLooseRules(t *testing.T) {
	t.Parallel()
	policy := Policy{
		Grants: []Grant{{Right: Acquire, Key: "docs/", Prefix: true}},
		Limits: []FixedLimit{{5, "pools/", true}, {5, "polls/a", false}},
		Clients: []Client{{
			Name:   "a",
			Grants: []Grant{{Right: AcquireShared, Key: "docs/a"}, {Right: AcquireShared, Key: "pools/a"}},
			Limits: []FixedLimit{{6, "pools/a", false}, {2, "docs/b", false}},
		}},
	}
	var got []string
	for _, loose := range policy.Rules().LooseRules() {
		got = append(got, loose.Rule)
	}
	if want := []string{"limit 5 polls/a", "allow acquire_shared docs/a (client a)", "limit 2 docs/b (client a)"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
