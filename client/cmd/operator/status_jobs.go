package operator

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/health"
	"github.com/caddylock/caddylock/internal/jobstate"
)

const (
	// restartPatience is how long a check of named jobs looks for a node that serves. Cron mails every
	// error, so the check must outlast a handoff or the restart of a single node.
	restartPatience = 10 * time.Second
	// notMonitored is the state of a named job that the server does not list.
	notMonitored = "not monitored"
)

// listJobs prints the jobs that args names, or else all, and returns the verdict of --check-jobs.
func (s *status) listJobs(ctx context.Context, args []string) error {
	if s.check || s.watch {
		return cli.UsageErrorf("--check-jobs gives one answer of its own, so it cannot be combined with --check or --watch")
	}
	state, err := s.fetchJobs(ctx, args)
	if err != nil {
		return err
	}

	if state.AnsweredBy == "" { // A node of 0.20 or earlier does not apply the rule itself.
		jobstate.MarkNotKnown(state.Monitored, &state)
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
	return cmp.Or(err, s.alert(ctx, &state))
}

// fetchJobs returns the status with the jobs that args names, or else with all.
func (s *status) fetchJobs(ctx context.Context, args []string) (adminapi.Status, error) {
	if len(args) == 0 {
		return s.fetch(ctx)
	}
	var named []adminapi.MonitoredKey
	for _, arg := range args {
		key, err := cli.ParseKey(arg)
		if err != nil {
			return adminapi.Status{}, err
		}
		named = append(named, adminapi.MonitoredKey{Key: adminapi.KeyOf(key), State: notMonitored, Severity: adminapi.Warning})
	}

	state, err := s.awaitService(ctx)
	for i, job := range named {
		found := slices.IndexFunc(state.Monitored, func(known adminapi.MonitoredKey) bool { return known.Raw() == job.Raw() })
		if found >= 0 {
			named[i] = state.Monitored[found]
		}
	}
	state.Monitored = named
	return state, err
}

// awaitService returns the status of a cluster that grants locks, or the last error after restartPatience.
func (s *status) awaitService(ctx context.Context) (adminapi.Status, error) {
	deadline := time.Now().Add(restartPatience)
	for {
		state, err := s.fetch(ctx)
		if err == nil && !health.Serves(&state) {
			err = checkHealth(&state)
		}
		code := cli.ExitCode(err)
		mayBeRestart := code == cli.ExitUnavailable || code == cli.ExitOther // The latter covers a response that broke off.
		if !mayBeRestart || time.Now().After(deadline) || !sleep(ctx, refresh) {
			return state, err
		}
		s.admin.hasPage = false // Another node may be active by now.
	}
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
