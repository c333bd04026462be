package copies

import (
	"testing"
	"time"
)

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
