package wire

import (
	"slices"
	"strings"
	"testing"
)

// Nodes of different releases must agree on these names.
func TestPoolNameDependsOnlyOnTheSetOfMembers(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]string{
		"gpu/9 gpu/11 gpu/10": "gpu/{9..11}",
		"db10 db11":           "db{10..11}",
		"gpu/0 gpu/2":         "gpu/{0,2}",
		"w-01 w-02":           "w-{01,02}",
		"db/black db/blue":    "db/{blue,black}",
		"gpu/0":               "gpu/{0}",
		"a,b c":               "{2 keys #3e4ec8866fa9fa4da2df}",
	} {
		members := MembersOf(strings.Fields(list), 0)
		forward := PoolName(members)
		slices.Reverse(members)
		if backward := PoolName(members); forward != want || backward != want {
			t.Errorf("%s: got %q and %q, want %q", list, forward, backward, want)
		}
	}
}

func TestDifferentPoolsHaveDifferentValidNames(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("k/", MaxKey/2-1)
	keys := []string{"0", "1", "0..1", "0,1", "{0}", "a/", "a/0", "a/1", "a/{", long + "0", long + "1"}
	seen := make(map[string][]string)
	for set := 1; set < 1<<len(keys); set++ {
		var subset []string
		for i, key := range keys {
			if set&(1<<i) != 0 {
				subset = append(subset, key)
			}
		}

		name := PoolName(MembersOf(subset, 0))
		if seen[name] != nil || len(name) > MaxKey || slices.Contains(subset, name) {
			t.Fatalf("%q has the name %q; earlier pool with that name: %q", subset, name, seen[name])
		}
		seen[name] = subset
	}
}

func TestPoolRequestRoundTripsLineByLine(t *testing.T) {
	t.Parallel()
	const want = "L 1 a\nL * b c\nL 0 d\nA#7+take=2+queue=0+recheck+offer 30 try -\n"
	members := []Member{{Key: []byte("a")}, {Key: []byte("b c"), Limit: Unlimited}, {Key: []byte("d"), Excluded: true}}
	var r Request
	for line := range strings.SplitSeq(strings.TrimSpace(want), "\n") {
		r = mustParse(t, line)
		checkRoundTrip(t, []byte(line), r)
	}

	r.Members = members
	if got := request(r); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLargestGrantFitsALine(t *testing.T) {
	t.Parallel()
	var grants []Grant
	for i := MaxMembers - MaxTake; i < MaxMembers; i++ {
		grants = append(grants, Grant{Index: i, Token: MaxToken})
	}

	line := reply(Reply{Kind: KindMembers, Tag: 1<<64 - 1, Text: FormatGrants(grants)})
	parsed := mustParseReply(t, strings.TrimSpace(line))
	got, err := parsed.Grants(&Request{Members: make([]Member, MaxMembers), Take: MaxTake})
	if len(line) > MaxLine || err != nil || !slices.Equal(got, grants) {
		t.Errorf("got %v, %v from %d bytes", got, err, len(line))
	}
}

func TestGrantsThatDoNotFitTheAcquireAreRejected(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"0:5", "0:5 0:6", "0:5 3:6", "0:5 -1:6", "0:5 1:0", "0:5 1", "0:5 1:6 2:7"} {
		r := Reply{Text: []byte(text)}
		if got, err := r.Grants(&Request{Members: make([]Member, 3), Take: 2}); err == nil {
			t.Errorf("%q: got %v, want an error", text, got)
		}
	}
}
