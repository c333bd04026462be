package operator

import (
	"fmt"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// The most deadlocks in the status, and the most waits of each.
const (
	maxShownDeadlocks = 3
	maxShownWaits     = 10
)

// deadlockWarnings returns a heading for each possible deadlock, and a line for each of its waits.
func (s *screen) deadlockWarnings(all []adminapi.Deadlock) string {
	var text strings.Builder
	for _, d := range all[:min(len(all), maxShownDeadlocks)] {
		text.WriteString(s.warn("possible deadlock for " + formatDuration(d.Lasted) + "; stop one of these clients to end it:"))
		for _, w := range d.Waits[:min(len(d.Waits), maxShownWaits)] {
			text.WriteString(s.wrap(fmt.Sprintf("  %s waits for %s, held by %s\n", ownerText(&w.Waiter), cli.QuoteKey(w.Raw()), ownerText(&w.Holder))))
		}
		if more := len(d.Waits) - maxShownWaits; more > 0 {
			fmt.Fprintf(&text, "  and %d more; see --json\n", more)
		}
	}
	if len(all) > maxShownDeadlocks {
		text.WriteString(s.warn("there are more possible deadlocks; see --json"))
	}
	return text.String()
}

// reachedWarnings returns a line for each limit that has rejected something lately.
func (s *screen) reachedWarnings(all []adminapi.ReachedLimit) string {
	var text strings.Builder
	for _, l := range all {
		text.WriteString(s.warn(fmt.Sprintf("limit reached: %s, %d rejected, the last at %s. %s", l.Limit, l.Refused, l.Last.Local().Format(time.TimeOnly), l.Advice)))
	}
	return text.String()
}

// overdueWarnings returns a line for each monitored key whose job has not run in time.
func (s *screen) overdueWarnings(all []adminapi.MonitoredKey) string {
	var text strings.Builder
	for _, k := range all {
		if !k.Overdue {
			continue
		}
		last := "has not been granted since monitoring began at " + k.Since.Local().Format(time.DateTime)
		if k.LastGrant != nil {
			last = "was last granted at " + k.LastGrant.Local().Format(time.DateTime)
		}
		text.WriteString(s.warn(fmt.Sprintf("overdue: %s %s, but is expected every %s", cli.QuoteKey(k.Raw()), last, formatDuration(k.Interval))))
	}
	return text.String()
}
