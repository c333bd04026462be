package journal_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/memdisk"
)

// headerSize is the size of a record without its payload.
const headerSize = 12

var errDisk = errors.New("the disk is broken")

// writer keeps a list of words in a journal. Its snapshots have all words of earlier epochs.
type writer struct {
	tb    testing.TB
	files *journal.Files
	words []string
	// epochStart is the number of words before the current epoch.
	epochStart int
}

func newWriter(tb testing.TB, dir journal.Dir, words ...string) *writer {
	tb.Helper()
	w := &writer{tb: tb, files: journal.NewFiles(dir), words: words, epochStart: len(words)}
	tb.Cleanup(w.files.Close)
	w.files.Restart()
	w.snapshot()
	return w
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func record(word string) []byte { return append(journal.NewRecord(nil), word...) }

func (w *writer) append(words ...string) {
	w.tb.Helper()
	for _, word := range words {
		w.words = append(w.words, word)
		must(w.tb, w.files.Append(record(word)))
	}
}

func (w *writer) rotate() {
	w.tb.Helper()
	must(w.tb, w.files.Rotate())
	w.epochStart = len(w.words)
}

func (w *writer) snapshot() {
	w.tb.Helper()
	s := w.files.NewSnapshot()
	for _, word := range w.words[:w.epochStart] {
		s.Add(record(word))
	}
	must(w.tb, errors.Join(s.Finish(), s.Commit()))
}

func read(tb testing.TB, dir journal.Dir) (words []string, damage *journal.Damage) {
	tb.Helper()
	c, err := journal.Read(dir)
	must(tb, err)
	for _, payload := range slices.Concat(c.Snapshot, c.Log) {
		words = append(words, string(payload))
	}
	return words, c.Damage
}

func expect(tb testing.TB, dir journal.Dir, want ...string) {
	tb.Helper()
	if got, damage := read(tb, dir); damage != nil || !slices.Equal(got, want) {
		tb.Errorf("got %q with damage %v, want %q", got, damage, want)
	}
}

func isPrefix(prefix, all []string) bool {
	return len(prefix) <= len(all) && slices.Equal(prefix, all[:len(prefix)])
}

// sampleWords fill the snapshot and both segments, two each.
var sampleWords = []string{"one", "two", "three", "four", "five", "six"}

func writeSample(tb testing.TB, dir journal.Dir) {
	w := newWriter(tb, dir, "one", "two")
	w.append("three", "four")
	w.rotate()
	w.append("five", "six")
}

func sample(tb testing.TB) *memdisk.Dir {
	dir := new(memdisk.Dir)
	writeSample(tb, dir)
	return dir
}

// edited returns a copy of dir in which one file is changed.
func edited(dir *memdisk.Dir, name string, edit func([]byte) []byte) *memdisk.Dir {
	clone := dir.Clone()
	clone.Put(name, edit(clone.Files()[name]))
	return clone
}

func flipped(dir *memdisk.Dir, name string, at int) *memdisk.Dir {
	return edited(dir, name, func(data []byte) []byte {
		data[at] ^= 1
		return data
	})
}

func TestJournalOnRealDiskIsPrivateAndCanBeDiscarded(t *testing.T) {
	t.Parallel()
	dir := journal.OSDir(filepath.Join(t.TempDir(), "new", "journal"))
	expect(t, dir)
	w := newWriter(t, dir, "one")
	w.append("two")
	w.rotate()
	w.append("three")
	w.snapshot()
	must(t, errors.Join(w.files.Sync(), w.files.Trim(0)))
	expect(t, dir, "one", "two", "three")
	if info, err := os.Stat(dir.Path("segment-0")); err != nil || filepath.Separator == '/' && info.Mode().Perm() != 0o600 {
		t.Errorf("got %v, %v; want a file that only its owner can read", info, err)
	}
	must(t, w.files.Discard())
	if left, err := os.ReadDir(string(dir)); err != nil || len(left) > 0 {
		t.Errorf("after Discard: got %v, %v; want no files", left, err)
	}
}

// A release that changes the format must add a directory here and keep reading the earlier ones.
func TestJournalsOfEarlierReleasesStayReadable(t *testing.T) {
	t.Parallel()
	expect(t, journal.OSDir("testdata/journal-1"), sampleWords...)
	expect(t, journal.OSDir("testdata/journal-2"), sampleWords...)
}

// long is a record of four sectors.
var long = strings.Repeat("long", 400)

func TestEveryTornWriteIsIgnoredAndReported(t *testing.T) {
	t.Parallel()
	dir := new(memdisk.Dir)
	w := newWriter(t, dir)
	w.append("one")
	must(t, w.files.Sync())
	w.append(long)
	for kept := range 15 {
		fork, bits := dir.Fork(), kept<<1
		fork.LosePower(func() bool { bits >>= 1; return bits&1 == 1 })
		expect(t, fork, "one")
		if c, _ := journal.Read(fork); (c.Torn > 0) != (kept > 0) {
			t.Errorf("with the sectors %04b: got %d torn bytes", kept, c.Torn)
		}
	}
}

// The records end at every kind of place in a sector, and the damage begins everywhere.
func TestAnyLossOfAWrittenRecordIsDamage(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(3, 4)) // It visits the start of every sector, and some bytes between.
	for _, lastSize := range []int{1, 350, 351, 352, 900} {
		dir := new(memdisk.Dir)
		w := newWriter(t, dir, "one")
		w.append("two", long)
		w.rotate()
		w.append(long, strings.Repeat("x", lastSize), "end")
		for name, file := range dir.Files() {
			for at := 0; at < min(len(file), 3100); at += 1 + random.IntN(2)*(31-at%32) {
				for kind, edit := range map[string]func([]byte) []byte{
					"flipped":   func(data []byte) []byte { data[at] ^= 1 << (at % 8); return data },
					"cut short": func(data []byte) []byte { return data[:at] },
					"zeroed":    func(data []byte) []byte { clear(data[at:]); return data },
					"filled":    func(data []byte) []byte { return append(data[:at], bytes.Repeat([]byte{0xa5}, len(data)-at)...) },
				} {
					got, damage := read(t, edited(dir, name, edit))
					if !isPrefix(got, w.words) || len(got) < len(w.words) && (damage == nil || damage.Name != name) {
						t.Fatalf("%s %s at %d: got %d of %d words with damage %v", name, kind, at, len(got), len(w.words), damage)
					}
				}
			}
		}
	}
}

func TestEveryMissingFileIsDamage(t *testing.T) {
	t.Parallel()
	for name := range sample(t).Files() {
		dir := sample(t)
		must(t, dir.Remove(name))
		if _, damage := read(t, dir); damage == nil || damage.Name != name {
			t.Errorf("without %s: got damage %v", name, damage)
		}
	}
}

func TestLostWriteBeforeLaterRecordsIsDamage(t *testing.T) {
	t.Parallel()
	dir := new(memdisk.Dir)
	w := newWriter(t, dir)
	w.append("one")
	old := dir.Files()["segment-0"][:journal.SectorSize]
	w.append(long, "three")
	got, damage := read(t, edited(dir, "segment-0", func(data []byte) []byte { return append(old, data[len(old):]...) }))
	if len(got) != 1 || damage == nil || !errors.Is(damage.Cause, journal.ErrGap) {
		t.Errorf("got %d words with damage %v, want a gap after the first", len(got), damage)
	}
}

// "cp" writes into the files that a running node has open, so that node's next record lands in the copied segment.
func TestRecordOfAnotherJournalInASegmentIsDamage(t *testing.T) {
	t.Parallel()
	source, target := new(memdisk.Dir), journal.OSDir(t.TempDir())
	newWriter(t, source, "one").append("two")
	running := newWriter(t, target)
	for name, content := range source.Files() {
		must(t, os.WriteFile(target.Path(name), content, 0o600))
	}
	expect(t, target, "one", "two")

	running.append("other")
	if got, damage := read(t, target); damage == nil || !errors.Is(damage.Cause, journal.ErrOverwritten) {
		t.Errorf("got %q with damage %v", got, damage)
	}
}

func TestPowerLossWhileJournalIsReplacedLeavesOldOrNewOne(t *testing.T) {
	t.Parallel()
	version1 := new(memdisk.Dir)
	for name := range sample(t).Files() {
		data, err := os.ReadFile("testdata/journal-1/" + name)
		must(t, err)
		version1.Put(name, data)
	}
	for _, dir := range []*memdisk.Dir{new(memdisk.Dir), sample(t).Clone(), version1} {
		states := [][]string{nil, {"new"}}
		states[0], _ = read(t, dir)
		dir.Before(func(op, name string) {
			fork := dir.Fork()
			fork.LosePower(func() bool { return false })
			if got, damage := read(t, fork); damage != nil || !slices.Equal(got, states[0]) && !slices.Equal(got, states[1]) {
				t.Errorf("before %s %s: got %q with damage %v, want one of %q", op, name, got, damage, states)
			}
		})
		w := newWriter(t, dir, "new")
		states[0] = nil
		must(t, w.files.Discard())
	}
}

func TestNoteSurvivesPowerLossAndShowsDamage(t *testing.T) {
	t.Parallel()
	dir := new(memdisk.Dir)
	dir.Put("note.new", []byte("the longer remains of a crash"))
	const head, value = "\x01\x00\x00\x00\x08\x00\x00\x00\xe5%\xa7\xe1", "\x00\x00O\x91\x94N\x00\x00" // Release 0.3 wrote these.
	must(t, journal.WriteFile(dir, "note", []byte(head+value)))
	dir.LosePower(func() bool { return false })
	if got, err := journal.ReadNote(dir, "note"); string(got) != value || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if got, err := journal.ReadNote(flipped(dir, "note", headerSize), "note"); got != nil || !errors.Is(err, journal.ErrChecksum) {
		t.Errorf("with a flipped bit: got %q, %v", got, err)
	}
}

func TestTruncatedSnapshotIsDamaged(t *testing.T) {
	t.Parallel()
	dir := sample(t)
	for size := range len(dir.Files()["snapshot"]) {
		if got, damage := read(t, edited(dir, "snapshot", func(data []byte) []byte { return data[:size] })); got != nil || damage == nil {
			t.Errorf("%d bytes: got %q with damage %v, want only damage", size, got, damage)
		}
	}
}

func TestInvalidSnapshotIsDamageWithItsCause(t *testing.T) {
	t.Parallel()
	for content, want := range map[string]error{
		"caddylock journal 3\nof another form": journal.ErrLaterRelease,
		"caddylock journal 12\n":               journal.ErrLaterRelease,
		"caddylock journal 1\n":                journal.ErrNotJournal,
		"caddylock journal 1\n12345678":        journal.ErrChecksum,
		"{}":                                   journal.ErrNotJournal,
	} {
		_, damage := read(t, edited(sample(t), "snapshot", func([]byte) []byte { return []byte(content) }))
		if damage == nil || !errors.Is(damage.Cause, want) {
			t.Errorf("%q: got damage %v, want %v", content, damage, want)
		}
	}
	dir := sample(t)
	must(t, dir.Remove("segment-1"))
	if got, damage := read(t, dir); len(got) != 4 || damage == nil || !errors.Is(damage.Cause, fs.ErrNotExist) {
		t.Errorf("without a segment: got %q with damage %v", got, damage)
	}
}

func TestUnreadableFileIsNotDamage(t *testing.T) {
	t.Parallel()
	for _, failing := range []string{"snapshot", "segment-0", "segment-1"} {
		dir := sample(t)
		dir.Before(func(_, name string) {
			if name == failing {
				dir.FailAll(errDisk)
			}
		})
		if c, err := journal.Read(dir); !errors.Is(err, errDisk) || c.Damage != nil {
			t.Errorf("%s: got %v with damage %v, want only the disk's error", failing, err, c.Damage)
		}
	}
}

// The next start may come before a new snapshot does.
func TestSettingFileAsideKeepsValidRecordsAndDamage(t *testing.T) {
	t.Parallel()
	for name, kept := range map[string]int{"snapshot": 0, "segment-0": 3} {
		dir := flipped(sample(t), name, 30)
		want := dir.Files()[name]
		dir.Put(name+".unreadable", make([]byte, 2*len(want)))
		for range 2 {
			got, damage := read(t, dir)
			if damage == nil || !slices.Equal(got, sampleWords[:kept]) {
				t.Fatalf("got %q with damage %v, want %q and damage", got, damage, sampleWords[:kept])
			}
			if path, err := damage.SetAside(dir); err != nil || !bytes.Equal(dir.Files()[path], want) {
				t.Errorf("got %q, %v; want the path of the damaged file", path, err)
			}
		}
	}
}

// All words have one length, so the old records begin exactly where the new ones end.
func TestReusedSegmentsHideTheirOldRecords(t *testing.T) {
	t.Parallel()
	dir := new(memdisk.Dir)
	w := newWriter(t, dir)
	size := int64(0)
	for count := 9; count >= 0; count-- {
		for i := range count {
			w.append(fmt.Sprint(count, i))
		}
		w.rotate()
		expect(t, dir, w.words...)
		w.snapshot()
		expect(t, dir, w.words...)
		if count < 8 && w.files.Size() != size {
			t.Errorf("the segments grew from %d to %d bytes", size, w.files.Size())
		}
		size = w.files.Size()
	}
	newWriter(t, dir).append("new")
	expect(t, dir, "new")
}

func TestRestartKeepsOldJournalUntilCommit(t *testing.T) {
	t.Parallel()
	dir := sample(t)
	files := journal.NewFiles(dir)
	files.Restart()
	s := files.NewSnapshot()
	s.Add(record("new"))
	must(t, s.Finish())
	expect(t, dir, sampleWords...)
	must(t, s.Commit())
	expect(t, dir, "new")
}

func TestFailedSnapshotKeepsPreviousOne(t *testing.T) {
	t.Parallel()
	for _, failing := range []string{"open", "truncate", "write", "sync", "rename"} {
		dir := new(memdisk.Dir)
		w := newWriter(t, dir, "one")
		w.append("two")
		w.rotate()
		dir.Before(func(op, _ string) {
			if dir.FailAll(nil); op == failing {
				dir.FailAll(errDisk)
			}
		})
		s := w.files.NewSnapshot()
		_ = s.Finish()
		if err := s.Commit(); !errors.Is(err, errDisk) {
			t.Errorf("failed %s: got %v, want the disk's error", failing, err)
		}
		dir.Before(nil)
		expect(t, dir, "one", "two")
		if _, left := dir.Files()["snapshot.new"]; left {
			t.Errorf("failed %s: the unfinished snapshot was left behind", failing)
		}
	}
}

func TestDiscardRemovesUnfinishedSnapshot(t *testing.T) {
	t.Parallel()
	dir := sample(t)
	dir.Put("snapshot.new", []byte("left by a crash"))
	must(t, journal.NewFiles(dir).Discard())
	if left := dir.Files(); len(left) > 0 {
		t.Errorf("got %d files, want none", len(left))
	}
}

func TestTrimKeepsCurrentRecords(t *testing.T) {
	t.Parallel()
	dir := new(memdisk.Dir)
	w := newWriter(t, dir)
	w.append(strings.Repeat("old", 1000))
	w.rotate()
	w.append(strings.Repeat("new", 100))
	w.snapshot()
	must(t, w.files.Trim(10))
	files := dir.Files()
	if got, want := int64(len(files["segment-0"])+len(files["segment-1"])), int64(2*journal.SectorSize); got != want || w.files.Size() != want {
		t.Errorf("got %d bytes, reported as %d; want %d", got, w.files.Size(), want)
	}
	w.append("more")
	expect(t, dir, w.words...)
}

func TestPowerLossAtAnyPointKeepsSyncedRecords(t *testing.T) {
	t.Parallel()
	for _, syncsEach := range []bool{true, false} {
		dir, random := new(memdisk.Dir), rand.New(rand.NewPCG(1, 2))
		w, synced := newWriter(t, dir), 0
		w.files.Lazy = !syncsEach
		dir.Before(func(op, name string) {
			for try := range 16 {
				fork := dir.Fork()
				fork.LosePower(func() bool { return random.IntN(15) < try })
				if got, damage := read(t, fork); len(got) < synced || !isPrefix(got, w.words) || syncsEach && damage != nil {
					t.Fatalf("before %s %s: got %d words with damage %v, want the first %d or more", op, name, len(got), damage, synced)
				}
			}
		})
		sync := func() {
			if syncsEach {
				must(t, w.files.Sync())
				synced = len(w.words)
			}
		}
		for epoch := range 4 {
			for _, step := range []func(){w.rotate, w.snapshot, func() { must(t, w.files.Trim(600)) }} {
				w.append(strings.Repeat(fmt.Sprint(epoch, len(w.words)), 1+random.IntN(1000)))
				sync()
				step()
				sync()
			}
			synced = max(synced, w.epochStart)
		}
	}
}

func TestBudgetFollowsSizeOfState(t *testing.T) {
	t.Parallel()
	w := newWriter(t, new(memdisk.Dir))
	w.append(strings.Repeat("x", 986-headerSize)) // With a sector's head and checksum, that is 1000 bytes.
	for _, c := range []struct {
		small, snapshot int64
		items           int
		due             bool
		limit           int64
	}{
		{small: 0, snapshot: 100, items: 100, limit: 22 << 20},
		{small: 500, snapshot: 100, items: 100, limit: 1375},
		{small: 499, snapshot: 100, items: 100, due: true, limit: 1372},
		{small: 100, snapshot: 4000, items: 200, limit: 11000},
		{small: 100, snapshot: 4000, items: 50, limit: 5500},
		{small: 100, snapshot: 4000, items: 49, due: true, limit: 5390},
	} {
		b := journal.Budget{SmallState: c.small}
		b.NoteSnapshot(c.snapshot, 100)
		if due, limit := b.Due(w.files, c.items), b.SegmentLimit(c.items); due != c.due || limit != c.limit {
			t.Errorf("%+v: got due %t and limit %d", c, due, limit)
		}
	}
}

// FuzzRead checks that Read withstands any files, and returns no record that they cannot contain.
func FuzzRead(f *testing.F) {
	files := sample(f).Files()
	f.Add(files["snapshot"], files["segment-0"][:1024], files["segment-1"][:1024])
	f.Add(files["snapshot"], files["segment-0"][1:64], files["segment-0"][:64])
	f.Add([]byte("caddylock journal 3\n"), []byte{}, []byte{})
	f.Fuzz(func(t *testing.T, snapshot, even, odd []byte) {
		dir := new(memdisk.Dir)
		dir.Put("snapshot", snapshot)
		dir.Put("segment-0", even)
		dir.Put("segment-1", odd)
		words, damage := read(t, dir)
		for _, word := range words {
			if word == "" || len(word) > max(len(snapshot), len(even), len(odd)) {
				t.Errorf("got the record %q, which fits into no file", word)
			}
		}
		if damage != nil {
			_, err := damage.SetAside(dir)
			must(t, err)
		}
	})
}
