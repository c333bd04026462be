package lockcore

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func remoteHolder(token uint64, limit Limit) *Held {
	return &Held{Key: []byte("doc"), Token: token, Owner: &Owner{}, Lease: time.Hour, Left: time.Hour, Limit: limit}
}

func mergeHolder(t *testing.T, table *testTable, now Instant, h *Held) []Effect {
	t.Helper()
	effects, err := table.Merge(now, h)
	if err != nil {
		t.Fatal(err)
	}
	check(t, table)
	return effects
}

func TestMergeKeepsTheGreatestTolerantTokensInAnyOrder(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range scaled(1000) {
		limits := make([]Limit, 1+random.IntN(7)) // The holder i has the token i+1.
		for i := range limits {
			limits[i] = pick(random, someMixes[3])
		}
		var want []uint64
		for i := len(limits) - 1; i >= 0 && tolerant(limits[i:]); i-- {
			want = slices.Insert(want, 0, uint64(i+1))
		}
		table, _ := newTestTable(t)
		order := random.Perm(2 * len(limits)) // Each holder arrives twice.
		for _, i := range order {
			mergeHolder(t, table, 0, remoteHolder(uint64(i/2+1), limits[i/2]))
		}
		if got := tokensByKey(table.Table)["doc"]; !slices.Equal(got, want) {
			t.Fatalf("the limits %v in the order %v leave the tokens %v, want %v", limits, order, got, want)
		}
	}
}

func TestMergeRestoresOnlyReadersThatWereNotReleased(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	table.tokens.(*counter).last = 10
	ann := dial("ann", "ann")
	expired := table.Acquire(0, ann.share("doc", 1, Unlimited))[0].Token
	released := table.Acquire(0, ann.share("doc", 2, Unlimited))[0].Token
	table.Release(0, ann.release("doc", released))
	const later = Instant(time.Hour)
	expect(t, table.Tick(later), Expired)

	expect(t, mergeHolder(t, table, later, remoteHolder(released, Unlimited)))
	resent := remoteHolder(1, Unlimited)
	resent.Owner, resent.Tag = ann.owner, 2
	expect(t, mergeHolder(t, table, later, resent))
	resent.Tag = 3
	expect(t, mergeHolder(t, table, later, resent), Granted)
	expect(t, mergeHolder(t, table, later, remoteHolder(expired, Unlimited)), Granted)
}

func TestRenewedHolderBeatsOnlyAnExpiredSuccessor(t *testing.T) {
	t.Parallel()
	const hour = Instant(time.Hour)
	for _, limits := range [][2]Limit{{Exclusive, Exclusive}, {Exclusive, Unlimited}, {Unlimited, Exclusive}} {
		for fate, want := range map[string][]uint64{"expired": {10}, "released": nil, "held": {20}} {
			table, _ := newTestTable(t)
			renewed := remoteHolder(10, limits[0])
			mergeHolder(t, table, 0, renewed)
			mergeHolder(t, table, hour, remoteHolder(20, limits[1]))

			now := hour
			switch fate {
			case "expired":
				now += hour
				expect(t, table.Tick(now), Expired)
			case "released":
				table.Release(now, anonymous().release("doc", 20))
			}

			table.MergeRenewal(now, renewed)
			check(t, table)
			if got := tokensByKey(table.Table)["doc"]; !slices.Equal(got, want) {
				t.Errorf("with the limits %v and the successor %s, the holders are %v, want %v", limits, fate, got, want)
			}
		}
	}
}

func TestForgottenKeyStillTellsReadersFromWriters(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	for _, h := range []*Held{remoteHolder(10, Exclusive), remoteHolder(30, Unlimited), remoteHolder(20, Unlimited)} {
		expect(t, mergeHolder(t, table, 0, h), Granted)
		table.Release(0, anonymous().release("doc", h.Token))
	}
	expect(t, mergeHolder(t, table, 0, remoteHolder(9, Unlimited)), Conflicted)
	expect(t, mergeHolder(t, table, 0, remoteHolder(25, Exclusive)), Conflicted)
}

func TestWaitersDoNotTakeThePlacesOfHoldersStillToBeMerged(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	ann := dial("ann", "ann")
	table.Acquire(0, ann.share("doc", 1, Exclusive))
	table.Acquire(0, ann.share("doc", 2, 2))
	expect(t, mergeHolder(t, table, 0, remoteHolder(10, 2)), Conflicted, Granted)
	expect(t, mergeHolder(t, table, 0, remoteHolder(11, 2)), Granted)
	expect(t, table.Tick(0))
}

func TestSnapshotHasTheWaitersOfAKeyThatAMergeFreed(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	mergeHolder(t, table, 0, remoteHolder(10, Unlimited))
	mergeHolder(t, table, 0, remoteHolder(30, Unlimited))
	table.Release(0, anonymous().release("doc", 30))
	table.Acquire(0, anonymous().share("doc", 0, Exclusive))
	expect(t, mergeHolder(t, table, 0, remoteHolder(20, Exclusive)), Conflicted, Evicted, Conflicted)
	if held, waiting := sortedSnapshot(table.Table, 0); len(held) != 0 || len(waiting) != 1 {
		t.Errorf("got %d holders and %d waiters, want only one waiter", len(held), len(waiting))
	}
	expect(t, table.Tick(0), Granted)
}
