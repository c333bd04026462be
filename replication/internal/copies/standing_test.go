package copies

import (
	"testing"
	"time"
)

func TestKnownLeaseEndsOnlyTheDoubtThatItExplains(t *testing.T) {
	t.Parallel()
	meet := func(theirs Gap) func(*Standing) {
		return func(s *Standing) { (&View{Standing: s}).Compare(&Peer{Copy: Copy{Gap: theirs}}) }
	}
	for name, c := range map[string]struct {
		event func(*Standing)
		ends  bool
	}{
		"a standby":               {meet(Gap{Missing: 7}), true},
		"an earlier standby":      {meet(Gap{Missing: 6}), true},
		"a later standby":         {meet(Gap{Missing: 8}), false},
		"a node that was alone":   {meet(Gap{Missing: 6, Lost: true}), false},
		"a node that was cut off": {meet(Gap{Missing: 6, Reached: Ancestor{Generation: 6}}), false},
		"a longer lease":          {meet(Gap{Missing: 6, Lease: time.Hour}), false},
		"a further loss":          {func(s *Standing) { s.Lose(s.NewDoubt("damage")) }, false},
		"a start with damage":     {func(s *Standing) { s.Start(Files{Generation: 8, Loss: s.NewDoubt("damage")}) }, false},
		"a wait":                  {func(s *Standing) { s.setGap(s.Gap, &Doubt{Since: s.Wall, Wait: time.Hour}) }, false},
		"joining a quorum":        {(*Standing).JoinQuorum, false},
		"founding a quorum":       {func(s *Standing) { s.Found([]Offer{{Descent: Descent{Missing: 8}}}, true, true) }, false},
	} {
		s := &Standing{Wall: time.Unix(1e9, 0), MaxLease: 24 * time.Hour}
		s.Start(Files{Generation: 7, Loss: s.NewDoubt("power loss"), Lease: time.Minute})
		c.event(s)
		s.Now = s.Now.Add(time.Minute)
		s.Tick()
		if ended := s.Doubt == nil; ended != c.ends {
			t.Errorf("%s: the doubt has ended: %t, want %t", name, ended, c.ends)
		}
	}
}

func TestDoubtLastsUntilTheLocksOfEveryLossHaveExpired(t *testing.T) {
	t.Parallel()
	const between = 10 * time.Second
	for event, learn := range map[string]func(*Standing, *Doubt){
		"own loss":     (*Standing).Lose,
		"adopted loss": func(s *Standing, d *Doubt) { s.adopt(d, Gap{Lost: true}) },
	} {
		for _, c := range []struct{ firstLease, secondLease, wantLeft time.Duration }{
			{time.Hour, time.Minute, time.Hour - between},
			{time.Minute, time.Hour, time.Hour},
			{time.Minute, time.Minute, time.Minute},
		} {
			s := &Standing{Wall: time.Unix(1e9, 0), MaxLease: c.firstLease}
			advance := func(d time.Duration) {
				s.Now = s.Now.Add(d)
				s.Wall = s.Wall.Add(d)
				s.Tick()
			}
			s.Lose(s.NewDoubt("the first loss"))
			advance(between)
			s.MaxLease = c.secondLease
			learn(s, s.NewDoubt("the second loss"))

			// Peers and the next process take the end from the doubt itself.
			if left := s.Doubt.Since.Add(s.Doubt.Lasts).Sub(s.Wall); left != c.wantLeft {
				t.Errorf("%s, %+v: the doubt reports %s left", event, c, left)
			}
			advance(c.wantLeft - time.Millisecond)
			if s.Doubt == nil {
				t.Fatalf("%s, %+v: the doubt has ended early", event, c)
			}
			advance(time.Millisecond)
			if s.Doubt != nil {
				t.Errorf("%s, %+v: the doubt outlasts the leases", event, c)
			}
		}
	}
}
