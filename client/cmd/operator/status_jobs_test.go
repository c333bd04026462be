package operator

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/health"
	"github.com/caddylock/caddylock/test/effort"
)

// statusJSON returns the status of a single node.
func statusJSON(role string, jobs ...adminapi.MonitoredKey) string {
	state := adminapi.Status{Source: adminapi.Source{Role: role}, Monitored: jobs}
	health.Judge(&state, nil, time.Now())
	return string(cli.JSONLine(state))
}

// checkJobsAt runs --check-jobs at a node that gives these responses in turn, and repeats the last.
func checkJobsAt(t *testing.T, keys string, responses ...string) (code int, stderr string) {
	t.Helper()
	var requests atomic.Int32
	return checkJobsWith(t, strings.Fields(keys), func(w http.ResponseWriter, _ *http.Request) {
		turn := min(int(requests.Add(1)), len(responses))
		_, _ = io.WriteString(w, responses[turn-1])
	})
}

func checkJobsWith(t *testing.T, args []string, respond http.HandlerFunc) (code int, stderr string) {
	t.Helper()
	code, _, stderr = runCheckOfJobs(t, args, respond)
	return code, stderr
}

func runCheckOfJobs(t *testing.T, args []string, respond http.HandlerFunc) (code int, stdout, stderr string) {
	t.Helper()
	node := httptest.NewServer(respond)
	defer node.Close()

	sys := cli.NewSystem("caddylock")
	sys.Stdout, sys.Stderr = newOutputFile(t), newOutputFile(t)
	cmd := new(cobra.Command)
	s := status{sys: sys, admin: addAdminFlags(cmd, sys, nil), flags: cmd.Flags()}
	s.admin.address = node.URL
	s.admin.timeout = time.Minute
	err := s.listJobs(t.Context(), args)
	if err != nil {
		sys.PrintStderr(err.Error())
	}
	return cli.ExitCode(err), contentOf(t, sys.Stdout), contentOf(t, sys.Stderr)
}

func contentOf(t *testing.T, file *os.File) string {
	t.Helper()
	content, err := os.ReadFile(file.Name())
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func newOutputFile(t *testing.T) *os.File {
	t.Helper()
	file, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return file
}

func TestCheckOfJobsSaysWhichJobAndWhy(t *testing.T) {
	t.Parallel()
	jobs := []adminapi.MonitoredKey{{Key: adminapi.KeyOf("good")}, {Key: adminapi.KeyOf("late"), Overdue: true}}
	for code := 1; code <= 9; code++ { // A status has fewer problems of one kind.
		jobs = append(jobs, adminapi.MonitoredKey{Key: adminapi.KeyOf(fmt.Sprint("bad", code)), Failing: true, ExitCode: code})
	}
	response := statusJSON("active", jobs...)
	for keys, want := range map[string]string{
		"":          "bad9 failed",
		"good bad9": "with exit code 9",
		"late":      "late is overdue",
		"good goo":  "goo is not monitored",
		"late lost": " late\n",
		"lost late": "lost is not monitored",
	} {
		code, stderr := checkJobsAt(t, keys, response)
		if code != cli.ExitNo || !strings.Contains(stderr, want) || strings.Contains(stderr, "good") {
			t.Errorf("keys %q: got exit code %d and %q, want 1 and %q", keys, code, stderr, want)
		}
	}
	if code, stderr := checkJobsAt(t, "good", response); code != cli.ExitOK || stderr != "" {
		t.Errorf("a healthy job: got exit code %d and %q, want a silent success", code, stderr)
	}
}

// A mailer may reject a line of more than 998 bytes.
func TestAlertHasAShortLineForEachJob(t *testing.T) {
	t.Parallel()
	var jobs []adminapi.MonitoredKey
	var keys []string
	for i := range 60 {
		keys = append(keys, fmt.Sprint("billing/nightly-sync-", i))
		jobs = append(jobs, adminapi.MonitoredKey{Key: adminapi.KeyOf(keys[i]), Failing: true, Overdue: i == 0})
	}
	for _, named := range []string{"", strings.Join(keys, " ")} {
		_, stderr := checkJobsAt(t, named, statusJSON("active", jobs...))
		lines := strings.Split(strings.TrimSpace(stderr), "\n")
		if len(lines) != len(jobs)+1 {
			t.Fatalf("got %d lines, want one for each of %d jobs and one command", len(lines), len(jobs))
		}
		for i, key := range keys {
			if len(lines[i]) > 998 || !strings.Contains(lines[i], key+" failed") {
				t.Errorf("got %q, want a short line about %s", lines[i], key)
			}
		}
	}
}

func TestAlertNamesOnlyAHolderThatKeepsAJobFromRunning(t *testing.T) {
	t.Parallel()
	since := time.Date(2025, 1, 31, 3, 0, 0, 0, time.UTC)
	hung := adminapi.Hold{Holder: adminapi.Owner{ClientName: "sync@web1", Address: "192.0.2.1:5"}, GrantedAt: since}
	later := adminapi.Hold{GrantedAt: since.Add(time.Hour)}
	done := adminapi.Hold{Finished: true}
	shared := &adminapi.HoldList{Holds: []adminapi.Hold{done, hung, later}}
	const blame = ` by "sync@web1" at 192.0.2.1:5 since 2025-01-31 03:00:00 UTC.`

	for name, test := range map[string]struct {
		overdue bool
		lock    *adminapi.Lock
		want    string
	}{
		"a hung job":                {true, &adminapi.Lock{Hold: &hung}, blame},
		"several holders":           {true, &adminapi.Lock{Hold: &done, HoldList: shared}, blame},
		"a finished run":            {true, &adminapi.Lock{Hold: &done}, ""},
		"only waiters":              {true, &adminapi.Lock{}, ""},
		"a failed lookup":           {true, nil, ""},
		"a new run after a failure": {false, &adminapi.Lock{Hold: &hung}, ""},
	} {
		job := adminapi.MonitoredKey{Key: adminapi.KeyOf("sync"), Overdue: test.overdue, Failing: !test.overdue}
		code, stderr := checkJobsWith(t, []string{"sync"}, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case !r.URL.Query().Has("key"):
				_, _ = io.WriteString(w, statusJSON("active", job))
			case test.lock == nil:
				w.WriteHeader(http.StatusServiceUnavailable)
			default:
				_, _ = w.Write(cli.JSONLine(test.lock))
			}
		})
		line, _, _ := strings.Cut(stderr, "\n")
		problem, holder, _ := strings.Cut(line, "held")
		if code != cli.ExitNo || !strings.Contains(problem, "The job sync") || holder != test.want {
			t.Errorf("%s: got exit code %d and %q, want 1 and the holder %q", name, code, stderr, test.want)
		}
	}
}

func TestOnlyACheckOfNamedJobsWaitsForARestart(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	restart := []string{statusJSON(""), `{"role":`, statusJSON("active", adminapi.MonitoredKey{Key: adminapi.KeyOf("good")})}
	if code, stderr := checkJobsAt(t, "good", restart...); code != cli.ExitOK || stderr != "" {
		t.Errorf("with a key: got exit code %d and %q, want a silent success", code, stderr)
	}
	if code, _ := checkJobsAt(t, "", restart...); code != cli.ExitUnavailable {
		t.Errorf("without a key: got exit code %d, want 69", code)
	}
}

func TestCheckOfNamedJobsReportsALastingOutage(t *testing.T) {
	effort.SkipUnlessFull(t, "waits for ten seconds")
	t.Parallel()
	if code, stderr := checkJobsAt(t, "good", statusJSON("")); code != cli.ExitUnavailable || strings.Contains(stderr, "good") {
		t.Errorf("got exit code %d and %q, want 69 and no verdict on the job", code, stderr)
	}
}

// The nodes here answer as release 0.20 does, which calls every job on time.
func TestCheckOfJobsSaysNotKnownWithoutAnAlertIfTheNodeMayHaveMissedAFailure(t *testing.T) {
	t.Parallel()
	success := time.Date(2030, 1, 31, 3, 0, 0, 0, time.UTC)
	peers := []adminapi.Peer{{Address: "a:7301", This: true, Role: "standby", Synced: true}, {Address: "b:7301", Role: "active", Linked: true}}
	standby := func(active, answeredBy string) adminapi.Status {
		return adminapi.Status{Source: adminapi.Source{Node: "a:7301", Role: "standby", Active: active, AnsweredBy: answeredBy}, Peers: peers}
	}
	inDoubt := func(since time.Time) adminapi.Status {
		return adminapi.Status{Source: adminapi.Source{Role: "active"}, Doubt: &adminapi.Doubt{Since: since}}
	}

	for name, c := range map[string]struct {
		state adminapi.Status
		want  string
		code  int
	}{
		"a doubt after the last run":       {inDoubt(success.Add(time.Hour)), "not known", cli.ExitOK},
		"a doubt before the last run":      {inDoubt(success.Add(-time.Hour)), "on time", cli.ExitOK},
		"the answer of the active node":    {standby("b:7301", "b:7301"), "on time", cli.ExitOK},
		"an active node that is too slow":  {standby("b:7301", ""), "not known", cli.ExitOK},
		"a node that knows no active node": {standby("", ""), "not known", cli.ExitUnavailable},
	} {
		c.state.Monitored = []adminapi.MonitoredKey{
			{Key: adminapi.KeyOf("sync"), Interval: adminapi.Seconds(day), LastGrant: &success, LastSuccess: success, Result: "ok"},
		}
		health.Judge(&c.state, nil, success)
		code, stdout, stderr := runCheckOfJobs(t, nil, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(cli.JSONLine(c.state)) })
		if code != c.code || !strings.Contains(stdout, c.want) || (code == cli.ExitOK && stderr != "") {
			t.Errorf("%s: got exit code %d, %q and %q; want %d and %q, and no mail from cron", name, code, stdout, stderr, c.code, c.want)
		}
	}
}
