package history_test

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/memdisk"
)

func TestWaitForAPoolKeepsItsPlaceAndBlockerOverARestart(t *testing.T) {
	onDisk(t, func(s stage, _ *memdisk.Dir) {
		s.Start()
		s.client("ann").Send("A 600 0 g/0").Take()
		s.client("bob").Send("L 1 g/0", "L 1 g/1", "A#1+take=2 30 0 -").Take()
		pass(time.Second)
		s.client("cy").Send("L 1 g/0", "L 1 g/1", "A#1 30 10 -").Take()
		pass(11 * time.Second)
		s.MustStop()
		s.Start()

		want := `1 of g/{0..1}, place 2 of 2: behind "bob@web1", which wants 2 of g/{0..1}`
		if got := s.records()[0].Wait().Describe(2); got != want {
			s.t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestHoldWithANoteIsRecordedWithoutAWaiterAndOverARestart(t *testing.T) {
	onDisk(t, func(s stage, _ *memdisk.Dir) {
		s.Start()
		ann := s.client("ann")
		for _, length := range []time.Duration{0, time.Minute} {
			ann.Send("A+note=demo 600 0 k").Take()
			pass(length)
			s.release(ann, "k")
		}
		s.MustStop()
		s.Start()

		s.expect("released k ann 0s", "released k ann 1m0s")
		for _, r := range s.records() {
			if r.Who.Note != "demo" {
				s.t.Errorf("got the note %q, want demo", r.Who.Note)
			}
		}
	})
}

func TestWaitBehindMoreHoldersThanAreNamedHasNoUnknownPart(t *testing.T) {
	for _, lease := range []string{"0.02", "0.5", "5/50"} {
		t.Run(lease, func(t *testing.T) {
			onStage(t, func(s stage) {
				s.client("crowd").Send(hosttest.Times(100, "A "+lease+" 0 k")...).Take()
				s.client("last").Send("A#1 " + lease + " 0 k")
				pass(time.Minute)
				r := s.Node.History(replication.HistoryQuery{Events: []string{"wait"}, Limit: 1}).Records[0]
				if len(r.Parts) != 1 || r.Parts[0].Reason != "holder" || r.Parts[0].Length() != r.For {
					s.t.Errorf("got %+v for %s, want holders all the time", r.Parts, describe(r))
				}
			})
		})
	}
}
