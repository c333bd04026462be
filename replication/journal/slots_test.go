package journal_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/memdisk"
)

func readSlots(t *testing.T, dir journal.Dir) (*journal.Slots, string) {
	t.Helper()
	slots, value, err := journal.ReadSlots(dir, "slots")
	must(t, err)
	return slots, string(value)
}

// interruptedWrites returns what a power loss leaves before each sync of a write: half of its sectors.
func interruptedWrites(t *testing.T, dir *memdisk.Dir, value string) (left []*memdisk.Dir) {
	slots, _ := readSlots(t, dir)
	dir.Before(func(op, _ string) {
		if op == "sync" {
			fork, sector := dir.Fork(), 0
			fork.LosePower(func() bool { sector++; return sector%2 == 0 })
			left = append(left, fork)
		}
	})
	must(t, slots.Write([]byte(value)))
	return left
}

func TestSlotsKeepTheOldOrTheNewValueOverRepeatedPowerLosses(t *testing.T) {
	t.Parallel()
	dir := new(memdisk.Dir)
	slots, _ := readSlots(t, dir)
	must(t, slots.Write([]byte("first")))
	second, third := strings.Repeat("2", 2000), strings.Repeat("3", 2000)

	for _, once := range interruptedWrites(t, dir, second) {
		_, before := readSlots(t, once)
		if before != "first" && before != second {
			t.Errorf("got %.10q after one power loss", before)
		}
		for _, twice := range interruptedWrites(t, once, third) {
			if _, got := readSlots(t, twice); got != before && got != third {
				t.Errorf("got %.10q after %.10q", got, before)
			}
		}
	}
}

func TestSlotsTakeAValueOnAFullDiskAndSurviveDamageToOne(t *testing.T) {
	t.Parallel()
	dir := new(memdisk.Dir)
	slots, _ := readSlots(t, dir)
	must(t, slots.Write([]byte("old")))
	dir.Fill(true)
	must(t, slots.Write([]byte("the new value")))

	half := len(dir.Files()["slots"]) / 2
	for _, at := range []int{headerSize, half + headerSize} {
		if _, got := readSlots(t, flipped(dir, "slots", at)); got != "the new value" {
			t.Errorf("damage at %d: got %q", at, got)
		}
	}
	if _, _, err := journal.ReadSlots(flipped(flipped(dir, "slots", 0), "slots", half), "slots"); !errors.Is(err, journal.ErrChecksum) {
		t.Errorf("got %v for two damaged slots", err)
	}
	if slots.Write(make([]byte, half)) == nil {
		t.Error("a value that overflows its slot was accepted")
	}
}
