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
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		turn := min(int(requests.Add(1)), len(responses))
		_, _ = io.WriteString(w, responses[turn-1])
	}))
	defer node.Close()

	sys := cli.NewSystem("caddylock")
	sys.Stdout, sys.Stderr = newOutputFile(t), newOutputFile(t)
	s := status{sys: sys, admin: &adminClient{sys: sys, address: node.URL, timeout: time.Minute}}
	err := s.listJobs(t.Context(), strings.Fields(keys))
	if err != nil {
		sys.PrintStderr(err.Error())
	}
	code = cli.ExitCode(err)
	printed, err := os.ReadFile(sys.Stderr.Name())
	if err != nil {
		t.Fatal(err)
	}
	return code, string(printed)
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
		"":          "failing or overdue: late, bad1",
		"good bad9": "with exit code 9",
		"late":      "late is overdue",
		"good goo":  "goo is not monitored",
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
