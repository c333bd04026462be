package operator

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/envfile"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/health"
)

// alert says on standard error what is wrong with the jobs, and returns the verdict of --check-jobs.
// That text is all that a team's mail has. Each job gets a line, because mailers reject long lines.
func (s *status) alert(ctx context.Context, state *adminapi.Status) error {
	if !health.Serves(state) { // A node that is starting or cut off does not know the jobs' states.
		return checkHealth(state)
	}

	// All lookups of holders share one timeout, so that a node that hangs delays the alert only once.
	ctx, cancel := context.WithTimeout(ctx, s.admin.timeout)
	defer cancel()

	var lastKey string
	for _, job := range state.Monitored {
		trouble := s.troubleOf(ctx, job)
		if trouble == "" {
			continue
		}
		s.sys.PrintStderr(trouble)
		if lastKey == "" || job.State != notMonitored { // A misspelt key has no runs to show.
			lastKey = job.Raw()
		}
	}
	if lastKey == "" {
		return nil
	}
	return cli.ExitErrorf(cli.ExitNo, "To see a job's runs, type: %s", s.historyCommand(lastKey))
}

// troubleOf returns a sentence for each problem of a job, or "" if it has none.
func (s *status) troubleOf(ctx context.Context, job adminapi.MonitoredKey) string {
	if job.State == notMonitored {
		return fmt.Sprintf("The job %s is not monitored, or you may not see it; check the key, or declare it with '%s monitor KEY INTERVAL'.",
			cli.QuoteKey(job.Raw()), s.sys.Name)
	}

	var sentences []string
	for _, problem := range problemsOf(job) {
		sentences = append(sentences, strings.TrimSuffix(problem.Summary, ".")+"; "+problem.Detail+".")
	}
	if job.Overdue {
		if hold := s.unfinishedHold(ctx, job.Raw()); hold != nil {
			since := hold.GrantedAt.UTC().Format(time.DateTime)
			sentences = append(sentences, fmt.Sprintf("Its key has been held by %s since %s UTC.", ownerText(&hold.Holder), since))
		}
	}
	return strings.Join(sentences, " ")
}

// problemsOf judges a job by itself, because a status has only the first few problems of each kind.
func problemsOf(job adminapi.MonitoredKey) []adminapi.Problem {
	alone := adminapi.Status{Monitored: []adminapi.MonitoredKey{job}}
	health.Judge(&alone, nil, time.Now())
	return slices.DeleteFunc(alone.Problems, func(problem adminapi.Problem) bool { return !problem.Job })
}

// unfinishedHold returns the oldest hold of key that does not just wait out its at-least time.
// It returns nil if there is none, and also if the lookup fails, because the alert must still go out.
func (s *status) unfinishedHold(ctx context.Context, key string) *adminapi.Hold {
	var lock adminapi.Lock
	err := s.admin.get(ctx, keyPath, url.Values{"key": {key}}, &lock)
	if err != nil || lock.Hold == nil {
		return nil
	}

	holds := []adminapi.Hold{*lock.Hold}
	if lock.HoldList != nil {
		holds = lock.Holds
	}
	for _, hold := range holds {
		if !hold.Finished {
			return &hold
		}
	}
	return nil
}

// historyCommand returns a shell command that asks the same cluster for the history of key.
func (s *status) historyCommand(key string) string {
	words := []string{s.sys.Name, "history"}
	for _, file := range envfile.Paths(s.flags) {
		words = append(words, "--envfile", shellWord(file))
	}
	for _, flag := range []string{"address", "config", "adapter"} {
		if s.flags.Changed(flag) {
			words = append(words, "--"+flag, shellWord(s.flags.Lookup(flag).Value.String()))
		}
	}
	if strings.HasPrefix(key, "-") {
		words = append(words, "--")
	}
	words = append(words, shellWord(cli.QuoteKey(key)))
	return strings.Join(words, " ")
}

var plainWord = regexp.MustCompile(`^[\w./:,@+-]+$`)

// shellWord quotes text so that a shell expands nothing in it. A key may come from any client.
func shellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
