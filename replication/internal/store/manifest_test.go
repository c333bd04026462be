package store

import (
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/memdisk"
)

func sampleManifest() manifest {
	return manifest{
		Floor: 9, Followed: 5, Locks: locksUnsynced, Boot: 77, Closed: true, Alone: true, StateFile: 8, LongestLease: time.Minute,
		Lineage:  copies.Lineage{{Generation: 5, LogID: 11, Index: 12, Seen: copies.Seen{Token: 13, Skipped: 2}}, {Generation: 7}},
		Doubt:    &copies.Doubt{Since: time.Unix(2, 0).UTC(), Cause: "cause", Wait: time.Second},
		Gap:      copies.Gap{Peers: []string{"b:7301"}, Missing: 4, Have: 3, Lost: true},
		Accepted: time.Unix(1, 0).UTC(), Quorum: 21, EndedQuorum: 20,
	}
}

// A release that changes the format must add a sample, and keep reading this one.
func TestManifestOfVersion1StaysReadable(t *testing.T) {
	t.Parallel()
	_, value, err := journal.ReadSlots(journal.OSDir("testdata"), "manifest-1")
	must(t, err)
	if got, err := decodeManifest(value); err != nil || !reflect.DeepEqual(got, sampleManifest()) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestManifestWithPeersStaysReadable(t *testing.T) {
	t.Parallel()
	sample := manifestMagic + `{"Floor":9,"Locks":"elsewhere","Peers":["b:7301","c:7301"]}`
	want := manifest{Floor: 9, Locks: locksElsewhere, Peers: []string{"b:7301", "c:7301"}}
	if got, err := decodeManifest([]byte(sample)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if got := string(want.encode()); got != sample {
		t.Errorf("got %q, want %q", got, sample)
	}
}

func TestManifestWithPeersThatWereDownStaysReadable(t *testing.T) {
	t.Parallel()
	sample := manifestMagic + `{"Floor":9,"Locks":"complete","Away":["c:7301"]}`
	want := manifest{Floor: 9, Locks: locksComplete, Away: []string{"c:7301"}}
	if got, err := decodeManifest([]byte(sample)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if got := string(want.encode()); got != sample {
		t.Errorf("got %q, want %q", got, sample)
	}
}

func TestManifestOfAnOpenJournalStaysReadable(t *testing.T) {
	t.Parallel()
	sample := manifestMagic + `{"Floor":9,"Locks":"unsynced","Boot":5,"Home":{"Boot":5,"Inode":77,"Path":1234},` +
		`"LongestLease":7200000000000,"UnsyncedLease":60000000000}`
	want := manifest{
		Floor: 9, Locks: locksUnsynced, Boot: 5, Home: home{Boot: 5, Inode: 77, Path: 1234},
		LongestLease: 2 * time.Hour, UnsyncedLease: time.Minute,
	}
	if got, err := decodeManifest([]byte(sample)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if got := string(want.encode()); got != sample {
		t.Errorf("got %q, want %q", got, sample)
	}
}

func TestManifestWithTheLimitsOfALossStaysReadable(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]manifest{
		`{"Locks":"incomplete","UnrecordedLease":30000000000}`: {Locks: locksIncomplete, UnrecordedLease: 30 * time.Second},
		`{"Locks":"unsynced","SyncedSizes":[8192,4096]}`:       {Locks: locksUnsynced, SyncedSizes: journal.Sizes{8192, 4096}},
	} {
		if got, err := decodeManifest([]byte(manifestMagic + text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v", got, err)
		}
		if got := string(want.encode()); got != manifestMagic+text {
			t.Errorf("got %q, want %q", got, text)
		}
	}
}

func TestManifestWithItsWriterAndABarStaysReadable(t *testing.T) {
	t.Parallel()
	sample := manifestMagic + `{"Locks":"elsewhere","Home":{"Birth":1700000000000000001,"Boot":5,"Inode":77,"Path":1234},` +
		`"Writer":18446744073709551615,"Quorum":21,"Bar":{"Cause":"cause","Until":"2027-01-05T12:00:00Z"}}`
	want := manifest{
		Locks: locksElsewhere, Home: home{Birth: 1700000000000000001, Boot: 5, Inode: 77, Path: 1234}, Writer: math.MaxUint64,
		Quorum: 21, Bar: &Bar{Cause: "cause", Until: time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)},
	}
	if got, err := decodeManifest([]byte(sample)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if got := string(want.encode()); got != sample {
		t.Errorf("got %q, want %q", got, sample)
	}
}

func TestManifestOfAPrivateNodeStaysReadable(t *testing.T) {
	t.Parallel()
	sample := manifestMagic + `{"Locks":"unsynced","Doorless":true,"Doubt":{"Since":"2027-01-05T12:00:00Z","Cause":"cause"},` +
		`"Gap":{"Lost":true},"ShortWait":true}`
	want := manifest{
		Locks: locksUnsynced, Doorless: true, ShortWait: true,
		Doubt: &copies.Doubt{Since: time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC), Cause: "cause"}, Gap: copies.Gap{Lost: true},
	}
	if got, err := decodeManifest([]byte(sample)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if got := string(want.encode()); got != sample {
		t.Errorf("got %q, want %q", got, sample)
	}
}

func TestNoteOfUnsavedLocksOfVersion1StaysReadable(t *testing.T) {
	t.Parallel()
	until := time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)
	got, err := readUnsavedLocks(journal.OSDir("testdata/unsaved-locks-1"), until, 0)
	must(t, err)
	if want := (unsavedLocks{Until: until, Left: time.Hour, Generation: 7, Alone: true, Floor: 8}); got == nil || *got != want {
		t.Fatalf("got %+v, want %+v", got, want)
	}

	for before, want := range map[time.Duration]time.Duration{-time.Second: 0, time.Minute: time.Minute, 1000 * time.Hour: time.Hour} {
		if left := got.leftAt(until.Add(-before)); left != want {
			t.Errorf("%s before the expiry: got %s, want %s", before, left, want)
		}
	}
}

func TestDamagedNoteOfUnsavedLocksLastsForMaxLease(t *testing.T) {
	t.Parallel()
	dir, now := new(memdisk.Dir), time.Unix(1e9, 0)
	must(t, journal.WriteFile(dir, unsavedName, []byte(unsavedMagic+`{"Until`)))
	if got, err := readUnsavedLocks(dir, now, time.Hour); err != nil || got.leftAt(now) != time.Hour {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestDirectoryIsACopyIfItsBirthOrElseItsInodeAndPathDiffer(t *testing.T) {
	t.Parallel()
	known, unknown := home{Birth: 1, Boot: 1, Inode: 1, Path: 1}, home{Boot: 1, Inode: 1, Path: 1}
	for name, c := range map[string]struct {
		original, now home
		want          bool
	}{
		"a copy at the same path, with a reused inode": {known, home{2, 1, 1, 1}, true},
		"a copy on another machine":                    {known, home{2, 2, 2, 1}, true},
		"a copy with the original's birth time":        {known, home{1, 1, 2, 2}, true},
		"a copy without a birth time":                  {known, home{0, 1, 2, 2}, true},
		"a copy of an original without one":            {unknown, home{2, 1, 2, 2}, true},
		"a rename or a bind mount":                     {known, home{1, 1, 1, 2}, false},
		"a remount that numbers files anew":            {known, home{1, 1, 2, 1}, false},
		"the same without a birth time":                {unknown, home{0, 1, 2, 1}, false},
		"a birth time that can no longer be read":      {known, unknown, false},
		"a birth time that is new":                     {unknown, known, false},
		"a copy of a stopped node's directory":         {home{}, known, false},
		"the same on a system without a boot ID":       {home{}, home{0, 0, 1, 1}, false},
	} {
		if got := c.now.isCopyOf(c.original); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// A node that later leaves the quorum would otherwise look for the peers of its earlier cluster.
func TestJoiningAQuorumForgetsThePeersAlsoAfterARestart(t *testing.T) {
	t.Parallel()
	dir := new(memdisk.Dir)
	s, _ := journalingStore(t, dir)
	s.SetPeers([]string{"b:7301", "c:7301"})
	s.JoinQuorum(21)
	s.Settle(t.Context())

	restarted, _ := journalingStore(t, dir.Clone())
	if m := restarted.manifest.get(); m.Quorum != 21 || m.Peers != nil {
		t.Errorf("got quorum %d and the peers %q, want 21 and none", m.Quorum, m.Peers)
	}
}

func TestManifestSkipsUnknownFieldsAndRejectsWhatItCouldMisread(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]error{
		manifestMagic + `{"Floor":1,"Later":[1]}`: nil,
		manifestPrefix + "2\n{}":                  journal.ErrLaterRelease,
		manifestMagic + `{"Locks":"later"}`:       errBadManifest,
		manifestMagic + `{"Floor":99999999999}`:   errBadManifest,
		manifestMagic + `{`:                       errBadManifest,
		"{}":                                      errBadManifest,
	} {
		if _, err := decodeManifest([]byte(text)); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", text, err, want)
		}
	}
}

func TestLargestManifestFitsIntoASlot(t *testing.T) {
	t.Parallel()
	const most = math.MaxUint64
	m := sampleManifest()
	for i := range uint64(100) {
		last := m.Lineage.Last()
		base := oplog.Position{Generation: last.Generation, LogID: last.LogID, Index: most}
		next := copies.Ancestor{Generation: oplog.MaxGeneration, LogID: most - i, Start: lockcore.Token(1, 0, 0) - 1, Index: most, Single: true, Partial: true}
		m.Lineage = (&copies.View{Lineage: m.Lineage}).Continue(base, copies.Seen{Token: most, Skipped: most}, next)
	}
	longest := copies.Standing{MaxLease: math.MaxInt64}
	longest.Lose(longest.NewDoubt(strings.Repeat("<", 1<<20)))
	m.Doubt = longest.Doubt
	m.UsedLease = math.MaxInt64
	m.Gap.Lease = math.MaxInt64
	m.Gap.Peers = slices.Repeat([]string{strings.Repeat("n", 260)}, lockcore.MaxPlaces)
	m.Peers, m.Away = m.Gap.Peers, m.Gap.Peers

	slots, _, err := journal.ReadSlots(new(memdisk.Dir), manifestName)
	must(t, errors.Join(err, slots.Write(m.encode())))
}

func TestStateFileWithoutALineageIsNotTheLogOfAPeer(t *testing.T) {
	t.Parallel()
	saved := &State{Generation: 6, Held: []lockcore.Held{{Key: []byte("k"), Token: lockcore.Token(5, 0, 1)}}}
	own := copies.Descent{Lineage: new(manifest).lineageOf(saved), Own: saved.Held[0].Token}
	peer := copies.Descent{Lineage: copies.Lineage{{}, {Generation: 6, LogID: 1, Index: 3}}}
	if !own.LosesLocksTo(peer) {
		t.Error("a log counts as having the file's locks, because its generation is the file's bound")
	}
}
