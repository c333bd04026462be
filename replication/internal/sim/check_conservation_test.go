package sim

import (
	"strings"
	"testing"
	"time"
)

func TestConservationDetectsLeakOnStandby(t *testing.T) {
	t.Parallel()
	// Each key is a part of the failure that its leak must cause.
	for want, leak := range map[string]func(s *story, standby *process){
		"connections": func(s *story, standby *process) {
			s.do("anna dials b")
			standby.sockets = nil
		},
		"1 locks": func(s *story, _ *process) {
			s.do("anna dials a")
			s.do("anna> A#1 60 0 orders/1")
			s.do("a cannot reach b")
			s.releaseAll()
		},
		"timer": func(_ *story, standby *process) { standby.world().Runtime.AfterFunc(time.Hour, func() {}) },
		"goroutines": func(_ *story, standby *process) {
			standby.nextDelay = time.Hour
			standby.spawn(func() {})
		},
		"the link with": func(_ *story, standby *process) { standby.transport.slots = nil },
	} {
		t.Run(want, func(t *testing.T) {
			s := newStory(t, 1)
			s.do("the cluster is a, b")
			leak(s, s.running("b"))
			s.w.checkConservation()
			if err := s.w.failure; err == nil || !strings.HasPrefix(err.Error(), "conservation") || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want a conservation failure with %q", err, want)
			}
		})
	}
}
