package lockcore

import (
	"math/rand/v2"
	"testing"
)

// The reference is a Go map. Few keys and many changes make runs of slots that
// wrap around the end, and grow and shrink the index all the time.
func TestIndexMatchesMap(t *testing.T) {
	t.Parallel()
	for seed := range scaled[uint64](20) {
		random := rand.New(rand.NewPCG(seed, 1))
		x, reference := new(newIndex()), make(map[string]*lock)
		for range 20_000 {
			key := numbered(random.IntN(1 + random.IntN(600)))
			if l := reference[string(key)]; l != nil {
				delete(reference, string(key))
				x.remove(l)
				x.free(l)
			} else {
				reference[string(key)] = x.add(key, x.sum(key))
			}
			if probe := numbered(random.IntN(600)); x.find(probe) != reference[string(probe)] {
				t.Fatalf("seed %d: find(%s) differs from the map", seed, probe)
			}
		}
		compareIndex(t, x, reference)
	}
}

func compareIndex(t *testing.T, x *index, reference map[string]*lock) {
	t.Helper()
	if x.count != len(reference) {
		t.Errorf("count = %d, want %d", x.count, len(reference))
	}
	for key, l := range reference {
		if x.find([]byte(key)) != l {
			t.Errorf("%s is not found", key)
		}
	}
}

func TestIndexLoadStaysInBounds(t *testing.T) {
	t.Parallel()
	x := new(newIndex())
	locks := make([]*lock, 10_000)
	for i := range locks {
		locks[i] = x.add(numbered(i), x.sum(numbered(i)))
		checkFill(t, x)
	}
	for _, l := range locks {
		x.remove(l)
		checkFill(t, x)
	}
	if x.slots != minIndexSlots {
		t.Errorf("an empty index has %d slots", x.slots)
	}
}

func checkFill(t *testing.T, x *index) {
	t.Helper()
	slots := x.slots
	if x.count*8 > slots*7 || slots > minIndexSlots && x.count*8 < slots*3-8 {
		t.Fatalf("%d locks in %d slots", x.count, slots)
	}
}

func TestSmallestIndexIsNotRebuilt(t *testing.T) {
	t.Parallel()
	x := new(newIndex())
	before := x.slot(0)
	if x.remove(x.add(numbered(0), x.sum(numbered(0)))); x.slot(0) != before {
		t.Error("the index has allocated new slots")
	}
}
