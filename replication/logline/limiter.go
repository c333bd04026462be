package logline

import "time"

// Limiter counts the log lines about each subject within a minute, so that a caller can drop
// those over its limit. The zero value is ready. It is not safe for concurrent use, and the caller
// bounds the number of subjects.
type Limiter struct {
	windows map[string]window
}

type window struct {
	start time.Duration
	lines int
}

// Count counts one line and returns its number, from 1, in the subject's current minute. now is
// the time on any monotonic clock.
func (l *Limiter) Count(now time.Duration, subject string) int {
	w, ok := l.windows[subject]
	if !ok || now-w.start >= time.Minute {
		w = window{start: now}
	}
	w.lines++
	if l.windows == nil {
		l.windows = make(map[string]window)
	}
	l.windows[subject] = w
	return w.lines
}
