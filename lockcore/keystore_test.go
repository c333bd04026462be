package lockcore

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

func TestKeysOfAllLengthsStayInPlaceUntilRemoved(t *testing.T) {
	t.Parallel()
	type stored struct {
		cell      keyCell
		got, want []byte
	}
	var store keyStore
	var keys []stored
	random := rand.New(rand.NewPCG(1, 2))
	for range 3 {
		for len(keys) < 5000 {
			key := bytes.Repeat([]byte{byte(random.Uint32())}, random.IntN(1<<random.IntN(13)))
			cell, padding := store.add(key)
			keys = append(keys, stored{cell, store.key(cell, padding), key})
		}
		for _, k := range keys {
			if !bytes.Equal(k.got, k.want) {
				t.Fatalf("got the key %q, want %q", k.got, k.want)
			}
		}

		random.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
		for _, k := range keys[100:] {
			store.remove(k.cell)
		}
		keys = keys[:100]
	}

	for _, k := range keys {
		store.remove(k.cell)
	}
	for _, b := range store.blocks {
		if b != nil && store.shelf(int(b.cellSize)).empty != b {
			t.Errorf("an empty store keeps a second block for keys of %d bytes", b.cellSize)
		}
	}
}

// The pages are full, and yet each key keeps a whole block.
func TestNearlyEmptyKeyBlocksAreCounted(t *testing.T) {
	t.Parallel()
	const length = 32
	s := newSlab()
	var fillers []keyCell
	for range perPage {
		s.alloc(make([]byte, length))
		for range maxCells - 1 {
			cell, _ := s.keys.add(make([]byte, length))
			fillers = append(fillers, cell)
		}
	}
	for _, cell := range fillers {
		s.keys.remove(cell)
	}

	if got := s.estimate(); got < perPage*blockBytes {
		t.Errorf("%d blocks count as %d bytes", perPage, got)
	}
}

// This test is not parallel, because it measures the whole heap.
func TestLockTakesLittleMoreThanItsKey(t *testing.T) {
	const locks = 20_000
	conn := anonymous()
	for _, length := range []int{16, 27, 43, 65, 100} {
		table, _ := tableWithMemory(t, 1<<30)
		before := heapInUse()
		for i := range locks {
			table.Table.Acquire(0, conn.acquire(fmt.Sprintf("%0*d", length, i), 0, time.Hour, 0))
		}

		if each, limit := (heapInUse()-before)/locks, 80+length*9/8; each > limit {
			t.Errorf("a lock with a key of %d bytes takes %d, want at most %d", length, each, limit)
		}
		if err := table.counters.clearAndCheck(table.Table); err != nil {
			t.Error(err)
		}
	}
}
