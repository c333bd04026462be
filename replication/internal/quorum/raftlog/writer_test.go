package raftlog

import (
	"testing"
	"time"
)

func TestDiskIsQuickUntilItStallsOrIsSlowRepeatedly(t *testing.T) {
	t.Parallel()
	const quick, slow, stalled = 10 * time.Microsecond, 200 * time.Microsecond, 2 * time.Millisecond
	for _, c := range []struct {
		writes []time.Duration
		want   bool
	}{
		{nil, false},
		{[]time.Duration{slow}, false},
		{[]time.Duration{quick, slow, slow}, true},
		{[]time.Duration{quick, slow, slow, slow}, false},
		{[]time.Duration{quick, stalled}, false},
		{[]time.Duration{stalled, quick}, true},
	} {
		var w writer
		for _, took := range c.writes {
			w.noteWrite(100, took)
		}
		if w.Quick() != c.want {
			t.Errorf("after writes of %v, Quick is %t", c.writes, !c.want)
		}
	}
}
