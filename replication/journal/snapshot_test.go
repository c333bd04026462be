package journal_test

import (
	"bytes"
	"errors"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/memdisk"
)

// wordsOf returns different words of the given sizes.
func wordsOf(sizes ...int) (words []string) {
	for i, size := range sizes {
		words = append(words, strings.Repeat(string(rune('a'+i%26)), size))
	}
	return words
}

func TestSmallRecordsOfASnapshotShareAWriteBeforeItsOneSync(t *testing.T) {
	t.Parallel()
	dir := new(memdisk.Dir)
	var got []string
	dir.Before(func(op, name string) {
		if name == "snapshot.new" {
			got = append(got, op)
		}
	})

	newWriter(t, dir, wordsOf(slices.Repeat([]int{1000}, 66)...)...)
	if want := []string{"open", "truncate", "write", "sync", "rename"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSnapshotOfSmallAndLargeRecordsIsTheirSequenceAndSurvivesAPowerLoss(t *testing.T) {
	t.Parallel()
	words := wordsOf(1, 200<<10, 100<<10, 1<<20, 1<<20, 7, 256<<10-headerSize, 256<<10, 3)
	dir := new(memdisk.Dir)
	newWriter(t, dir, words...)
	dir.LosePower(func() bool { return false })

	if got, damage := read(t, dir); damage != nil || !slices.Equal(got, words) {
		t.Errorf("got %d records with damage %v, want the %d that were added", len(got), damage, len(words))
	}
	want := len("caddylock journal 2\n") + 8 + len(strings.Join(words, "")) + (len(words)+1)*headerSize
	if got := len(dir.Files()["snapshot"]); got != want {
		t.Errorf("the file has %d bytes, want %d", got, want)
	}
}

func TestSnapshotThatFillsTheDiskKeepsPreviousOne(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 1 << 20} {
		dir := new(memdisk.Dir)
		w := newWriter(t, dir, "one")
		w.rotate()
		s := w.files.NewSnapshot()
		dir.Fill(true)
		s.Add(record(strings.Repeat("x", size)))
		if size > 1 {
			dir.Fill(false) // Space that returns must not hide the failed write.
		}

		if finish, commit := s.Finish(), s.Commit(); !errors.Is(finish, syscall.ENOSPC) || !errors.Is(commit, syscall.ENOSPC) {
			t.Errorf("%d bytes: got %v and %v, want the full disk from Finish and Commit", size, finish, commit)
		}
		expect(t, dir, "one")
	}
}

// This test counts the memory of the whole process, so it does not run in parallel.
func TestSnapshotKeepsNoCopyOfALargeRecord(t *testing.T) {
	large := append(journal.NewRecord(nil), bytes.Repeat([]byte("x"), 8<<20)...)
	files := journal.NewFiles(journal.OSDir(t.TempDir()))
	files.Restart()

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	s := files.NewSnapshot()
	defer s.Abandon()
	s.Add(large)
	s.Add(large)
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > 1<<20 {
		t.Errorf("the snapshot has allocated %d bytes, want at most 1 MiB", got)
	}
}
