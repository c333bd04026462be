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

// soFar returns the point of the running step. granted and waited are the node's counters.
func (s *series) soFar(now lockcore.Instant, wall time.Time, granted uint64, waited float64) Point {
	p := s.next
	p.Time = wall
	if granted > s.granted {
		count := float64(granted - s.granted)
		p.Rate = count / now.Since(s.stepStart).Seconds()
		p.MeanWait = (waited - s.waited) / count
	}
	return p
}

func (s *series) finishStep(now lockcore.Instant, wall time.Time, stats *shards.Stats) {
	granted, waited := stats.Tally.Granted, stats.Tally.Waits.Sum
	p := s.soFar(now, wall, granted, waited)
	p.LongestWait = max(p.LongestWait, stats.LongestWait)

	*s = series{points: last(append(s.points, p), maxPoints), stepStart: now, granted: granted, waited: waited}
}

// Series returns the load of the last 24 hours, oldest first.
func (h *History) Series() []Point {
	h.awaitLoaded()
	h.mu.Lock()
	points := slices.Clone(h.series.points)
	h.mu.Unlock()

	start := h.env.Wall().Add(-24 * time.Hour)
	return slices.DeleteFunc(points, func(p Point) bool { return p.Time.Before(start) })
}
