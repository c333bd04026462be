package requestlock

import (
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"
)

// ownLimits are the limits at which a limiter refuses a request without the server's knowledge.
var ownLimits = [...]struct {
	err          error
	name, advice string
}{
	{errQueueFull, "max_queue", "The queue of a key was full; look for a slow back end, or raise the directive's limit or max_queue."},
	{errTooManyRequests, "max_requests", "Too many requests held or waited; add max_queue, or raise the directive's max_requests."},
	{errBodyTooLarge, "max_body", "Bodies were too large to wait; raise the directive's max_body."},
	{errBuffersFull, "max_buffered", "The bodies of waiting requests filled their buffer; raise the directive's max_buffered."},
}

// reached counts the refusals at one limit since its last log line.
type reached struct {
	mu      sync.Mutex
	refused int
	logged  time.Time
}

// note counts a refusal. Once a minute it returns the count, and otherwise 0.
func (r *reached) note() (refused int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refused++; time.Since(r.logged) >= time.Minute {
		refused, r.refused, r.logged = r.refused, 0, time.Now()
	}
	return refused
}

// logReached logs that err comes from one of the limiter's own limits, if it does.
func (l *Limiter) logReached(err error) {
	for i, limit := range ownLimits {
		if !errors.Is(err, limit.err) {
			continue
		}
		if refused := l.usage.reached[i].note(); refused > 0 {
			logger().Warn("a limit was reached", zap.String("event", "limit-reached"), zap.String("limit", limit.name),
				zap.String("key", l.Key.Pattern(l.Key.Sample())), zap.Int("refused", refused), zap.String("advice", limit.advice))
		}
	}
}
