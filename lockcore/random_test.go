package lockcore

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
)

var seedFlag = flag.Uint64("seed", 0, "replay the one random history of this seed and print its steps")

// stepsPerHistory is short enough for a failure to be read.
const stepsPerHistory = 60

func seeded(seed uint64) *history {
	return newHistory(rand.New(rand.NewPCG(seed, 0)))
}

func TestTableMatchesModel(t *testing.T) {
	t.Parallel()
	replayAll(t, 20_000, func(h *history) error { return h.run(stepsPerHistory) })
}

func TestTableMatchesModelAcrossRoleChanges(t *testing.T) {
	t.Parallel()
	replayAll(t, 8000, func(h *history) error { return h.runInCluster(stepsPerHistory) })
}

// With 48 keys the heaps are six levels deep.
func TestLargeTableMatchesModel(t *testing.T) {
	t.Parallel()
	replayAll(t, 640, func(h *history) error {
		if err := h.widen(48); err != nil {
			return err
		}
		return h.runInCluster(2 * stepsPerHistory)
	})
}

// replayAll runs random histories, all of them only in a full run. A failure names its
// seed, and -seed prints that history.
func replayAll(t *testing.T, histories uint64, run func(*history) error) {
	switch {
	case *seedFlag != 0:
		h := seeded(*seedFlag)
		h.log = t.Logf
		if err := runRecovered(h, run); err != nil {
			t.Fatal(err)
		}
		return
	case testing.Short():
		histories /= 80
	case raceEnabled:
		histories /= 16
	default:
		histories /= effort.Of[uint64](32, 1)
	}
	const shards = 8
	name := t.Name()
	for shard := range uint64(shards) {
		t.Run(fmt.Sprintf("shard %d", shard), func(t *testing.T) {
			t.Parallel()
			for seed := 1 + shard; seed <= histories; seed += shards {
				if err := runRecovered(seeded(seed), run); err != nil {
					t.Fatalf("seed %d: %v\nsee its steps: go test ./lockcore -v -run %s -seed %d", seed, err, name, seed)
				}
			}
		})
	}
}

// runRecovered turns a panic into an error, so that its seed is reported.
func runRecovered(h *history, run func(*history) error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return run(h)
}
