package access

import "testing"

// Otherwise a cluster would report different settings during an upgrade.
func TestDigestIsThatOfEarlierReleases(t *testing.T) {
	t.Parallel()
	policy := Policy{
		Grants:  []Grant{{Right: Acquire | Query, Key: "a/", Prefix: true}, {Right: Acquire, Key: "b"}},
		Denials: []Grant{{Right: Acquire, Key: "a/x"}},
		Clients: []Client{{
			Name: "team", Grants: []Grant{{Right: Acquire | Release, Prefix: true}}, Denials: []Grant{{Right: Acquire, Key: "b"}},
		}},
		Operators: []Operator{{Client: Client{Name: "anna", Grants: []Grant{{Right: ForceRelease, Prefix: true}}}}},
	}
	if got, want := policy.Rules().Digest(), "18dd26f0134c8f96"; got != want {
		t.Errorf("got %s, want %s as in c93b360", got, want)
	}
}
