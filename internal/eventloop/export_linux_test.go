package eventloop

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"
)

// KeepMoving moves all sockets between several loops at random, until the test ends.
func KeepMoving(t *testing.T) {
	all := []*loop{loops.start()}
	if all[0] == nil {
		t.Skip("this machine has one core, so there are no event loops")
	}
	for range 3 {
		l, err := startLoop(&loops)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, l)
	}
	var moving sync.WaitGroup
	t.Cleanup(moving.Wait)
	moving.Go(func() {
		for t.Context().Err() == nil {
			from := all[rand.N(len(all))]
			from.mu.Lock()
			sockets := slices.Collect(maps.Values(from.sockets))
			from.mu.Unlock()
			for _, s := range sockets {
				s.moveTo(all[rand.N(len(all))])
			}
			if rand.N(8) == 0 {
				from.replaceRunner()
			}
			time.Sleep(20 * time.Microsecond) // This leaves the cores to the loops.
		}
	})
}

// TLSPair returns both ends of a TLS connection, after the handshake.
var TLSPair = tlsPair
