package logline

import (
	"maps"
	"math"
	"time"
)

// Limiter counts the log lines about each subject within a minute, so that the caller can drop
// lines over its limit. The zero value is ready to use. It is not safe for concurrent use.
type Limiter struct {
	// MaxSubjects bounds the subjects within a minute. If it is 0, the caller must bound them.
	MaxSubjects int

	windows map[string]window
}

type window struct {
	start time.Duration
	lines int
}

func (w window) expired(now time.Duration) bool { return now-w.start >= time.Minute }

// Count counts one line and returns its number, from 1, in the subject's current minute. It returns
// math.MaxInt for a subject beyond MaxSubjects. now is the time on any monotonic clock.
func (l *Limiter) Count(now time.Duration, subject string) int {
	w, ok := l.windows[subject]
	if !ok && l.MaxSubjects > 0 && len(l.windows) >= l.MaxSubjects {
		maps.DeleteFunc(l.windows, func(_ string, w window) bool { return w.expired(now) })
		if len(l.windows) >= l.MaxSubjects {
			return math.MaxInt
		}
	}
	if !ok || w.expired(now) {
		w = window{start: now}
	}
	w.lines++
	if l.windows == nil {
		l.windows = make(map[string]window)
	}
	l.windows[subject] = w
	return w.lines
}
