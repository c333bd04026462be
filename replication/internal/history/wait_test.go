package history_test

import (
	"testing"
	"time"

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
