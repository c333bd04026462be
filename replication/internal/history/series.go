package history

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

const (
	// Step is the time that a [Point] covers.
	Step      = time.Minute
	maxPoints = int(24 * time.Hour / Step)
)

// Point is the load during the step that ends at Time.
type Point struct {
	Time time.Time
	// Active reports whether the node was active at any sample.
	Active bool
	// Rate is the grants per second. MeanWait is their mean wait in seconds, if there were any.
	Rate, MeanWait float64
	// Waiting is the most waiters at any sample. LongestWait is the longest that ended or still lasts.
	Waiting     int
	LongestWait time.Duration
}

// series has the points of the last day.
type series struct {
	points []Point
	// next gathers the peaks since stepStart. granted and waited are the node's counters at stepStart.
	next      Point
	stepStart lockcore.Instant
	granted   uint64
	waited    float64
}

func (s *series) sample(waiting int, active bool) {
	s.next.Waiting, s.next.Active = max(s.next.Waiting, waiting), s.next.Active || active
}

func (s *series) noteWaits(waits summary) {
	for _, c := range waits {
		s.next.LongestWait = max(s.next.LongestWait, c.Longest)
	}
}

// due allows for a tick that comes a little early, which would make the step a second longer.
func (s *series) due(now lockcore.Instant) bool { return now.Since(s.stepStart) > Step-time.Second/2 }

func (s *series) finishStep(now lockcore.Instant, wall time.Time, stats *shards.Stats) {
	p, tally := s.next, &stats.Tally
	p.Time, p.LongestWait = wall, max(p.LongestWait, stats.LongestWait)
	if granted := float64(tally.Granted - s.granted); granted > 0 {
		p.Rate, p.MeanWait = granted/now.Since(s.stepStart).Seconds(), (tally.Waits.Sum-s.waited)/granted
	}
	points := append(s.points, p)
	*s = series{points: points[max(0, len(points)-maxPoints):], stepStart: now, granted: tally.Granted, waited: tally.Waits.Sum}
}

// Series returns the load of the last 24 hours, oldest first.
func (h *History) Series() []Point {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.series.points)
}
