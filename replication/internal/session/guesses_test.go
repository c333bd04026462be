package session

import (
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
)

func TestGuessesAcrossManyKeysAreDetected(t *testing.T) {
	t.Parallel()
	const keys = 2000
	var g guessDetector
	tries := 0
	for ; g.count < MaxGuesses && tries < 100*keys; tries++ {
		g.add(0, fmt.Append(nil, tries%keys), uint64(1<<20-tries/keys), 1<<20)
	}
	if g.count < MaxGuesses {
		t.Errorf("counted %d of %d guesses, want the limit reached", g.count, tries)
	}
}

// Guesses are forgotten one by one, so that occasional mistakes do not add up.
func TestGuessesAreForgotten(t *testing.T) {
	t.Parallel()
	var g guessDetector
	for i := range uint64(10 * MaxGuesses) {
		now := lockcore.Instant(i) * lockcore.Instant(forgiveInterval)
		if g.add(now, []byte("k"), 1<<20-i, 1<<20); g.count > 1 {
			t.Fatalf("after %d guesses at one a minute: count = %d, want at most 1", i, g.count)
		}
	}
	for i := range uint64(50) {
		g.add(1<<60, []byte("k"), i, 1<<20)
	}
	if g.forgive(lockcore.Instant(1 << 60).Add(10 * forgiveInterval)); g.count != 40 {
		t.Errorf("got %d of 50 guesses after ten minutes, want 40", g.count)
	}
}
