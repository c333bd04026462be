package clustertest

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestAGapIsThatOfTheCallerWhoWaitsLongest, however much the others are granted, and only as
// far as it was not measured before.
func TestAGapIsThatOfTheCallerWhoWaitsLongest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var p Pulse
		p.Gap()
		grant := func(beats []beat) {
			for range 10 {
				time.Sleep(time.Millisecond)
				for i := range beats {
					beats[i].granted()
				}
			}
		}
		for _, of := range []struct {
			granted []beat
			want    time.Duration
		}{
			{p.beats[:], time.Millisecond},
			{p.beats[1:], 10 * time.Millisecond},
			{p.beats[1:], 10 * time.Millisecond},
			{p.beats[:], time.Millisecond},
		} {
			grant(of.granted)
			if got := p.Gap(); got != of.want {
				t.Errorf("the gap is %s, want %s", got, of.want)
			}
		}
	})
}
