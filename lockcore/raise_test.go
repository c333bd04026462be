package lockcore

import (
	"slices"
	"testing"
	"time"
)

func TestMergeTakesOverALimitThatWasRaisedAtAnotherNode(t *testing.T) {
	t.Parallel()
	for _, before := range []Limit{Exclusive, 2} {
		table, _ := newTestTable(t)
		mergeHolder(t, table, 0, remoteHolder(1, before))

		table.MergeRenewal(0, remoteHolder(1, 3))
		mergeHolder(t, table, 0, remoteHolder(2, 3))
		mergeHolder(t, table, 0, remoteHolder(3, 3))

		if got := tokensByKey(table.Table)["doc"]; !slices.Equal(got, []uint64{1, 2, 3}) {
			t.Errorf("after a raise from %d the tokens are %v, want all three", before, got)
		}
	}
}

func TestMergeRestoresARaisedHolderThatExpiredOnlyHere(t *testing.T) {
	t.Parallel()
	for name, learnOfRaise := range map[string]func(*Table){
		"decided":  func(table *Table) { table.Raise(0, &Keep{Key: []byte("doc"), Token: 5, Lease: time.Hour}, 2) },
		"replayed": func(table *Table) { _ = table.FollowGrant(0, remoteHolder(5, 2)) },
		"missed":   func(*Table) {},
	} {
		table, _ := newTestTable(t)
		mergeHolder(t, table, 0, remoteHolder(5, Exclusive))
		learnOfRaise(table.Table)

		later := Instant(2 * time.Hour)
		expect(t, table.Tick(later), Expired)
		table.MergeRenewal(later, remoteHolder(5, 2))
		mergeHolder(t, table, later, remoteHolder(5, 2))

		if got := tokensByKey(table.Table)["doc"]; !slices.Equal(got, []uint64{5}) {
			t.Errorf("after a %s raise the tokens are %v, want the renewed holder", name, got)
		}
	}
}

func TestMergeOfASavedHolderTakesOverItsRaisedLimit(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	mergeHolder(t, table, 0, remoteHolder(1, Exclusive))
	table.MergeRenewal(0, remoteHolder(1, 2))
	mergeHolder(t, table, 0, remoteHolder(2, 2))

	if got := tokensByKey(table.Table)["doc"]; !slices.Equal(got, []uint64{1, 2}) {
		t.Errorf("the tokens are %v, want both", got)
	}
}

func TestMergeRestoresAnExpiredHolderFromANodeThatMissedItsRaise(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	mergeHolder(t, table, 0, remoteHolder(5, Exclusive))
	table.Raise(0, &Keep{Key: []byte("doc"), Token: 5, Lease: time.Hour}, 2)

	later := Instant(2 * time.Hour)
	expect(t, table.Tick(later), Expired)
	table.MergeRenewal(later, remoteHolder(5, Exclusive))

	if got := tokensByKey(table.Table)["doc"]; !slices.Equal(got, []uint64{5}) {
		t.Errorf("the tokens are %v, want the renewed holder", got)
	}
}
