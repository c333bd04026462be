package service

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

func TestOnlyDecidingModeMayDecide(t *testing.T) {
	t.Parallel()
	s := NewState()
	if got := s.Mode(); got != Buffering {
		t.Errorf("got initial mode %d, want Buffering", got)
	}
	s.RecheckClock = func() { t.Error("RecheckClock was called during the clock lease") }
	s.ExtendClockLease(1, time.Now(), time.Second)
	for _, mode := range []Mode{Buffering, Deciding, Frozen, Redirecting, Refusing} {
		s.Set(Status{Mode: mode})
		for _, healing := range []bool{false, true} {
			s.SetHealing(healing)
			if got, want := s.MayDecide(1), mode == Deciding; got != want {
				t.Errorf("mode %d, healing %t: MayDecide = %t, want %t", mode, healing, got, want)
			}
		}
	}
}

func TestClockLeaseEndsWithEitherClock(t *testing.T) {
	t.Parallel()
	const start, length = lockcore.Instant(1), time.Second
	wall := time.Unix(1000, 0)
	for name, c := range map[string]struct {
		mono, wall time.Duration
		want       bool
	}{
		"last instant":             {length, length, true},
		"paused":                   {length + 1, 0, false},
		"suspended":                {0, length + 1, false},
		"wall clock a little back": {0, -length, true},
		"wall clock far back":      {0, -length - 1, false},
	} {
		s, rechecked := NewState(), false
		s.RecheckClock = func() { rechecked = true }
		s.Set(Status{Mode: Deciding})
		s.ExtendClockLease(start, wall, length)
		s.CheckWallClock(wall.Add(c.wall))
		now := start.Add(c.mono)
		if got := s.MayDecide(now); got != c.want || rechecked == c.want {
			t.Errorf("%s: MayDecide = %t, rechecked = %t; want %t, %t", name, got, rechecked, c.want, !c.want)
		}
		if s.ExtendClockLease(now, wall.Add(c.wall), length); !s.MayDecide(now) {
			t.Errorf("%s: MayDecide = false with a new clock lease", name)
		}
	}
}
