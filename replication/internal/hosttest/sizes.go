package hosttest

import (
	"slices"

	"github.com/caddylock/caddylock/test/effort"
)

// RaceRounds returns how often to repeat a race.
func RaceRounds() int { return effort.Of(50, 400) }

// ManyAcquires is more than a table removes from its queues in one call.
const ManyAcquires = 1100

func Times(count int, line string) []string { return slices.Repeat([]string{line}, count) }

// LargeInbox repeats the unexported constant of package session.
const LargeInbox = 16 << 10
