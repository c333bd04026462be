package jobstate

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
)

func TestInADoubtOnlyLaterNewsOrAProblemGivesAJobItsState(t *testing.T) {
	t.Parallel()
	loss := time.Date(2030, 1, 31, 3, 0, 0, 0, time.UTC)
	before, after := loss.Add(-time.Hour), loss.Add(time.Hour)
	node := &adminapi.Status{Source: adminapi.Source{Role: "active"}, Doubt: &adminapi.Doubt{Since: loss}}

	for name, c := range map[string]struct {
		job  adminapi.MonitoredKey
		want string
	}{
		"no run":                     {adminapi.MonitoredKey{}, NotKnown},
		"an earlier success":         {adminapi.MonitoredKey{LastGrant: &before, Result: "ok", LastSuccess: before}, NotKnown},
		"a later run that goes on":   {adminapi.MonitoredKey{LastGrant: &after, Result: "ok", LastSuccess: before}, NotKnown},
		"a later success":            {adminapi.MonitoredKey{LastGrant: &before, Result: "ok", LastSuccess: after}, "ran"},
		"an earlier silent run":      {adminapi.MonitoredKey{LastGrant: &before}, NotKnown},
		"a later silent run":         {adminapi.MonitoredKey{LastGrant: &after}, "outcome unknown"},
		"an earlier failure":         {adminapi.MonitoredKey{LastGrant: &before, Failing: true, Severity: adminapi.Warning}, "failing"},
		"a run that is long overdue": {adminapi.MonitoredKey{LastGrant: &before, Overdue: true, Severity: adminapi.Warning}, "overdue"},
	} {
		c.job.State = Name(&c.job)
		jobs := []adminapi.MonitoredKey{c.job}
		if MarkNotKnown(jobs, node); jobs[0].State != c.want {
			t.Errorf("%s: got %q, want %q", name, jobs[0].State, c.want)
		}
	}
}
