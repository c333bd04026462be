package operator

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
)

func TestStatusWarnsOfDeadlocksLimitsAndOverdueJobs(t *testing.T) {
	t.Parallel()
	s, hour := new(screen), adminapi.Seconds(time.Hour)
	wait := adminapi.BlockedWait{Key: adminapi.KeyOf("a\x1b"), Waiter: adminapi.Owner{Address: "w:1"}, Holder: adminapi.Owner{Identity: "team", Address: "h:1"}}
	wantParts(t, s.deadlockWarnings([]adminapi.Deadlock{{Lasted: hour, Waits: []adminapi.BlockedWait{wait}}}),
		"possible deadlock for 1h", `w:1 waits for "a\x1b", held by team at h:1`)
	wantParts(t, s.reachedWarnings([]adminapi.ReachedLimit{{Limit: "max_keys", Refused: 7, Advice: "Raise it."}}), "max_keys, 7 rejected", "Raise it.")
	wantParts(t, s.overdueWarnings([]adminapi.MonitoredKey{{Key: adminapi.KeyOf("job"), Interval: hour, Overdue: true}}), "overdue: job has not been granted")
	if got := s.overdueWarnings([]adminapi.MonitoredKey{{Interval: hour}}); got != "" {
		t.Errorf("got %q for a job that ran in time", got)
	}
}
