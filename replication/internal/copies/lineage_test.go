package copies

import (
	"fmt"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// unknownTo returns the holders that own passes on as grants, if they still have their first leases.
func unknownTo(own, other Lineage, holders iter.Seq[*lockcore.Held]) []*lockcore.Held {
	for h := range holders {
		h.Lease, h.Left = time.Hour, time.Hour
	}
	return slices.Collect(Returning{Lineage: own, Holders: holders}.Into(other).Grants)
}

func TestMergedLockOfARivalOfTheSameGenerationIsUnknown(t *testing.T) {
	t.Parallel()
	common := Lineage{{Generation: 3, LogID: 1, Start: 1}}.
		continued(Seen{Token: lockcore.Token(3, 0, 9)}, Ancestor{Generation: 5, LogID: 2, Start: lockcore.Token(0, 1, 500)}).
		At(oplog.Position{Generation: 5, LogID: 2, Index: 4})
	seen := Seen{Token: lockcore.Token(5, 1, 504)}
	own := common.continued(seen, Ancestor{Generation: 7, LogID: 3})
	other := common.continued(seen, Ancestor{Generation: 8, LogID: 4})

	for name, c := range map[string]struct {
		token   uint64
		unknown bool
	}{
		"an earlier log":                 {lockcore.Token(3, 0, 9), false},
		"a rival in an earlier place":    {lockcore.Token(5, 0, 502), true},
		"a rival with a smaller counter": {lockcore.Token(5, 1, 100), true},
		"the common log":                 {lockcore.Token(5, 1, 501), false},
		"a rival in a later place":       {lockcore.Token(5, 2, 100), true},
	} {
		holders := slices.Values([]*lockcore.Held{{Token: c.token}})
		unknown := len(unknownTo(own, other, holders)) > 0
		if unknown != c.unknown {
			t.Errorf("a token of %s is unknown: %t, want %t", name, unknown, c.unknown)
		}
	}
}

func TestTokenFromBeforeTheLineageIsUnknownToACopyThatLacksEntries(t *testing.T) {
	t.Parallel()
	at := func(index uint64) Lineage { return Lineage{{Generation: 5, LogID: 1, Index: index}} }
	other := at(4).continued(Seen{Token: lockcore.Token(5, 0, 4)}, Ancestor{Generation: 7, LogID: 2})
	merged := slices.Values([]*lockcore.Held{{Token: lockcore.Token(2, 0, 1)}})

	for index, want := range map[uint64]int{3: 0, 4: 0, 5: 1} {
		if got := len(unknownTo(at(index), other, merged)); got != want {
			t.Errorf("the copy at entry %d passes on %d locks, want %d", index, got, want)
		}
	}
}

func TestLaterFounderOfUnknownDescentMayLackLocks(t *testing.T) {
	t.Parallel()
	own := Descent{Lineage: Lineage{{}, {Generation: 5, LogID: 1, Index: 3}}, Own: lockcore.Token(5, 0, 3)}
	founder := Descent{Lineage: Lineage{{Generation: 6}}}
	if !own.LosesLocksTo(founder) {
		t.Error("the founder counts as having the locks of a log that its lineage does not name")
	}
}

func TestTokenThatAGreaterOneHasOvertakenIsNotSeen(t *testing.T) {
	t.Parallel()
	var tokens shards.Tokens
	observed := []uint64{1000, 1001, 1004, 1002, 1005}
	for _, token := range observed {
		tokens.Observe(token)
	}

	seen := Seen{tokens.GreatestSeen(), tokens.Skipped()}
	for token := uint64(1000); token < 1010; token++ {
		if seen.has(token) != slices.Contains(observed, token) {
			t.Errorf("token %d is seen: %t", token, seen.has(token))
		}
	}
}

func TestGapOfMergedCopies(t *testing.T) {
	t.Parallel()
	absent := []string{"c"}
	for name, c := range map[string]struct {
		a, b Copy
		want Gap
	}{
		"the last node to stop": {Copy{Gap: Gap{Peers: absent, Missing: 7}}, Copy{Gap: Gap{Have: 7}}, Gap{Have: 7}},
		"a crashed node":        {Copy{Gap: Gap{Peers: absent, Missing: 7}}, Copy{Gap: Gap{Peers: absent, Have: 7}}, Gap{Peers: absent, Have: 7}},
		"an older copy":         {Copy{Gap: Gap{Peers: absent, Missing: 7}}, Copy{Gap: Gap{Have: 5}}, Gap{Peers: absent, Missing: 7, Have: 5}},
		"a final loss":          {Copy{Gap: Gap{Lost: true}}, Copy{Gap: Gap{Have: 9}}, Gap{Have: 9, Lost: true}},
		"a later copy with an earlier loss": {
			Copy{Gap: Gap{Missing: 7}}, Copy{Lineage: Lineage{{Generation: 5}, {Generation: 7}}, Gap: Gap{Missing: 5}}, Gap{Missing: 5},
		},
	} {
		for _, got := range []Gap{c.a.gapWith(c.b), c.b.gapWith(c.a)} {
			if fmt.Sprint(got) != fmt.Sprint(c.want) {
				t.Errorf("%s: got %+v, want %+v", name, got, c.want)
			}
		}
	}
}

func TestMergedTokenDoesNotHideTheGrantsThatACopyHasMissed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		start, seen, index uint64
		unknown            int
	}{
		"a token of the log":        {100, lockcore.Token(5, 0, 200), 9, 0},
		"a rival in a later place":  {100, lockcore.Token(5, 1, 200), 9, 1},
		"a later generation":        {100, lockcore.Token(6, 0, 200), 9, 1},
		"no missed entry":           {100, lockcore.Token(6, 0, 200), 4, 0},
		"a log of an unknown start": {0, lockcore.Token(6, 0, 200), 9, 1},
	} {
		own := Lineage{{Generation: 5, LogID: 1, Start: c.start, Index: c.index}}
		other := own.At(oplog.Position{Generation: 5, LogID: 1, Index: 4}).continued(Seen{Token: c.seen}, Ancestor{Generation: 8, LogID: 2})
		holders := slices.Values([]*lockcore.Held{{Token: lockcore.Token(5, 0, 105)}})
		if got := len(unknownTo(own, other, holders)); got != c.unknown {
			t.Errorf("%s: %d locks are unknown, want %d", name, got, c.unknown)
		}
	}
}

func TestMergedTokenHidesNoLockFromACopyThatLacksEntries(t *testing.T) {
	t.Parallel()
	merged, missed := Seen{Token: lockcore.Token(6, 1, 200)}, lockcore.Token(5, 0, 105)
	first := Lineage{{}, {Generation: 5, LogID: 1, Start: 100, Index: 4}}
	second := func(index uint64) Lineage {
		return first.continued(merged, Ancestor{Generation: 8, LogID: 2, Start: 100, Index: index})
	}
	quorum := func(index uint64) Lineage { return Lineage{{Generation: 5, LogID: 1, Index: index}} }
	last := Ancestor{Generation: 10, LogID: 3, Start: 100}
	third := second(2).continued(Seen{Token: lockcore.Token(8, 0, 102)}, last)

	for name, c := range map[string]struct {
		own, other Lineage
		token      uint64
		unknown    bool
	}{
		"both have left the log":        {second(3), first.continued(merged, last), missed, true},
		"the other still has the log":   {second(3), first, lockcore.Token(6, 1, 150), true},
		"a log before the common one":   {second(3), third, missed, true},
		"a quorum's log":                {quorum(9), quorum(4).continued(merged, last), missed, true},
		"a rival of a quorum's leader":  {quorum(9), quorum(4).continued(Seen{Token: lockcore.Token(5, 1, 200)}, last), missed, true},
		"a token of the following log":  {second(3), third, lockcore.Token(8, 0, 101), false},
		"all entries":                   {second(2), third, missed, false},
		"all entries of a quorum's log": {quorum(4), quorum(4).continued(merged, last), missed, false},
	} {
		holders := slices.Values([]*lockcore.Held{{Token: c.token}})
		unknown := len(unknownTo(c.own, c.other, holders)) > 0
		if unknown != c.unknown {
			t.Errorf("%s: the lock is unknown: %t, want %t", name, unknown, c.unknown)
		}
	}
}

func TestTokensAfterARolloverOfTheCounterAreKnown(t *testing.T) {
	t.Parallel()
	const start = 1<<lockcore.CounterBits - 100
	log := Ancestor{Generation: 5, LogID: 1, Start: start, Index: 300, Seen: Seen{Token: lockcore.Token(6, 0, 50), Skipped: 0b100}}
	for token, want := range map[uint64]bool{
		lockcore.Token(5, 0, start): false, lockcore.Token(5, 0, start+1): true, lockcore.Token(5, 0, start+99): true,
		lockcore.Token(5, 1, 0): false, lockcore.Token(6, 0, 0): true, lockcore.Token(6, 0, 48): false,
		lockcore.Token(6, 0, 50): true, lockcore.Token(6, 0, 51): false,
	} {
		if got := log.grants().has(token); got != want {
			t.Errorf("token %x is known: %t, want %t", token, got, want)
		}
	}
}

func TestGrantThatHundredsHaveOvertakenIsNotSeenUntilItArrives(t *testing.T) {
	t.Parallel()
	if maxConcurrentGrants < shards.Count {
		t.Errorf("%d shards can grant at once, want at most %d", shards.Count, maxConcurrentGrants)
	}

	var o Overtaken
	const late = 1005
	for token := uint64(1000); token <= 1500; token++ {
		if token != late {
			o.Note(token)
		}
	}
	all := Seen{Token: 1500}
	if got := o.Narrow(all); got.Token != late-1 {
		t.Errorf("got %+v, want the tokens below %d", got, late)
	}
	o.Note(late)
	if got := o.Narrow(all); got != all {
		t.Errorf("got %+v after the late grant, want %+v", got, all)
	}
}

func TestPartlyOverwrittenCopyHasSeenNoLockEnd(t *testing.T) {
	t.Parallel()
	token := lockcore.Token(3, 0, 5)
	common := Lineage{{Generation: 3, LogID: 1, Start: 1, Index: 9}}.continued(Seen{Token: token}, Ancestor{Generation: 5, LogID: 2})
	whole := common.continued(Seen{}, Ancestor{Generation: 7, LogID: 3})

	for synced, knows := range []bool{true, false} {
		own := common.At(oplog.Position{Generation: 5, LogID: 2, SyncedShards: synced}).continued(Seen{}, Ancestor{Generation: 9, LogID: 4})
		ends := Returning{Lineage: own, Holders: slices.Values([]*lockcore.Held{})}.Into(whole).Ended.Tokens.has(token)
		drops := len(unknownTo(whole, own, slices.Values([]*lockcore.Held{{Token: token}}))) == 0
		if ends != knows || drops != knows {
			t.Errorf("with %d overwritten shards, the lock ends: %t, and is left out: %t; want %t", synced, ends, drops, knows)
		}
	}
}

func TestMalformedSpansAreRejected(t *testing.T) {
	t.Parallel()
	for _, text := range []string{`[1]`, `[0,1]`, `[1,1,0,1]`, `[2,18446744073709551615]`, `[-1,1]`, `"x"`} {
		if err := new(Spans).UnmarshalJSON([]byte(text)); err == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}
