package operator

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/health"
)

// listJobs prints the monitored jobs, and returns the verdict of --check-jobs.
func (s *status) listJobs(ctx context.Context) error {
	if s.check || s.watch {
		return cli.UsageErrorf("--check-jobs gives one answer of its own, so it cannot be combined with --check or --watch")
	}
	state, err := s.fetch(ctx)
	if err != nil {
		return err
	}

	screen := newScreen(s.sys)
	switch {
	case s.json:
		err = screen.print(jsonLines(state.Monitored))
	case len(state.Monitored) == 0:
		s.sys.PrintStderr("no job is monitored; declare one with 'run --monitor'")
	default:
		err = screen.print(screen.table(jobRows(state.Monitored)...))
	}
	return cmp.Or(err, checkJobs(&state))
}

func jobRows(jobs []adminapi.MonitoredKey) [][]cell {
	rows := [][]cell{cells("KEY", "STATE", "EVERY", "LAST RUN")}
	for _, job := range jobs {
		every, last := "-", "-"
		if job.Interval != 0 {
			every = formatDuration(job.Interval)
		}
		if job.LastGrant != nil {
			last = job.LastGrant.Local().Format(time.DateTime)
		}
		rows = append(rows, cells(cli.QuoteKey(job.Raw()), printable(job.State), every, last))
	}
	return rows
}

func checkJobs(s *adminapi.Status) error {
	if !health.Serves(s) { // A node that is starting or cut off does not know the jobs' states.
		return checkHealth(s)
	}
	var troubled []string
	for _, job := range s.Monitored {
		if job.Failing || job.Overdue {
			troubled = append(troubled, cli.QuoteKey(job.Raw()))
		}
	}
	if troubled != nil {
		return cli.ExitErrorf(cli.ExitNo, "failing or overdue: %s", strings.Join(troubled, ", "))
	}
	return nil
}
