package session

import (
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

const (
	// MaxGuesses is the number of guesses at which a client is disconnected.
	MaxGuesses = 100
	// One guess is forgiven every forgiveInterval, so that rare mistakes do not add up.
	forgiveInterval = time.Minute
	// maxGuessedKeys bounds the keys remembered per connection.
	maxGuessedKeys = 64
)

// guessDetector detects a connection that tries one fencing token after another. The zero value is ready.
//
// A client that lost its locks also sends wrong tokens, perhaps a hundred thousand at once. But it
// has only one token per key until the key is granted again, while a guesser tries many.
//
// It never sees a token that the table knows to have held the key, nor those that [Server.mayBeOldShare] and
// [Server.ExpectOldTokens] excuse. One honest client can still be disconnected: it has lost over MaxGuesses
// shared locks of one key, and sends their tokens after a restart or a change of the active node, or long
// after an exclusive holder has taken the key. It keeps its other locks when it reconnects.
type guessDetector struct {
	attempts []attempt
	count    int
	// since is the start of the current forgiveInterval.
	since lockcore.Instant
}

// attempt is the last wrong token for a key.
type attempt struct {
	keyHash, token uint64
	// lastIssued is the node's last token at that time.
	lastIssued uint64
}

// add notes a wrong token and reports whether it is a guess. The first token for a key is none, nor
// is a repetition, nor a token issued since the previous attempt.
func (g *guessDetector) add(now lockcore.Instant, key []byte, token, lastIssued uint64) bool {
	hash := fnv.New64a()
	_, _ = hash.Write(key)
	next := attempt{hash.Sum64(), token, lastIssued}
	i := slices.IndexFunc(g.attempts, func(a attempt) bool { return a.keyHash == next.keyHash })
	if i < 0 {
		g.remember(next)
		return false
	}
	previous := g.attempts[i]
	g.attempts[i] = next
	if token == previous.token || token > previous.lastIssued && token <= lastIssued {
		return false
	}
	g.forgive(now)
	g.count++
	return true
}

// tooMany reports whether the client has to be disconnected.
func (g *guessDetector) tooMany() bool { return g.count >= MaxGuesses }

// remember adds a key. A full list is replaced slowly and at random, so that a guesser cannot hide
// by cycling through many keys.
func (g *guessDetector) remember(a attempt) {
	if len(g.attempts) < maxGuessedKeys {
		g.attempts = append(g.attempts, a)
	} else if i := rand.IntN(maxGuessedKeys * maxGuessedKeys); i < maxGuessedKeys {
		g.attempts[i] = a
	}
}

func (g *guessDetector) forgive(now lockcore.Instant) {
	forgiven := int(now.Since(g.since) / forgiveInterval)
	if forgiven >= g.count {
		g.count, g.since = 0, now
		return
	}
	g.count -= forgiven
	g.since = g.since.Add(time.Duration(forgiven) * forgiveInterval)
}
