package docs

// These tests run the files of docs/examples with the test's addresses and directories. A shell
// stands in for cron and systemd, and a small script for the user's program.

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

func TestCronExampleRunsOnceOnThreeMachines(t *testing.T) {
	t.Parallel()
	r := newTeamMember(t)
	r.install("nightly-sync", "#!/bin/sh\necho synced\n")
	job := exampleCommand(t, "nightly-sync.cron", `^(\w+=.*)$`, `^(?:[\d*]+ ){5}root (.*)$`)

	first := r.start(job)
	second := r.start(job)
	if got := first.succeed() + second.succeed(); got != "synced\n" {
		t.Errorf("two machines printed %q, want one run and one silent skip", got)
	}
	if got := r.run(job); got != "" {
		t.Errorf("a late machine printed %q, want a silent skip", got)
	}
}

// replica runs the migration example. The example gives its tool no input, so INPUT names the script's.
const replica = "exec env INPUT=/proc/$$/fd/0 ./migrate-and-start.sh echo serving"

// migrationTool runs until the test enters its exit code, even after TERM.
const migrationTool = `#!/bin/sh
exec <"$INPUT"
trap 'echo stopping; read code; exit $code' TERM
echo migrating
read code
exit $code
`

func newMigrationReader(t *testing.T) *reader {
	t.Helper()
	r := newTeamMember(t)
	r.install("migrate-and-start.sh", readFile(t, repository, "docs/examples/migrate-and-start.sh"))
	r.install("migrate", migrationTool)
	return r
}

func TestMigrationExampleStartsReplicasOnlyAfterTheirMigration(t *testing.T) {
	t.Parallel()
	r := newMigrationReader(t)

	first := r.start(replica)
	first.await("^migrating$")
	second := r.start(replica)
	r.awaitTeamKey("billing/migrate", 1, 1)
	if got := withoutNotice(second.printed()); got != "" {
		t.Errorf("the waiting replica printed %q, want nothing", got)
	}

	first.enter("1")
	if err := first.wait(); err == nil || first.printed() != "migrating\n" {
		t.Errorf("a failed migration gave %v and %q, want a failure and no start", err, first.printed())
	}
	second.enter("0")
	if got := withoutNotice(second.succeed()); got != "migrating\nserving\n" {
		t.Errorf("the second replica printed %q, want a migration and a start", got)
	}
}

func TestMigrationExampleStopsAtTERMWithoutStartingTheApplication(t *testing.T) {
	t.Parallel()
	r := newMigrationReader(t)
	holder := r.start(replica)
	holder.await("^migrating$")
	waiter := r.start(replica)
	r.awaitTeamKey("billing/migrate", 1, 1)

	must(t, holder.shell.Process.Signal(syscall.SIGTERM))
	holder.await("^stopping$")
	r.awaitTeamKey("billing/migrate", 1, 1) // The tool still runs, so the lock has not passed on.

	must(t, waiter.shell.Process.Signal(syscall.SIGTERM))
	waiter.wantStopped()
	r.awaitTeamKey("billing/migrate", 1, 0)

	holder.enter("0")
	holder.wantStopped()
	r.run("caddylock run billing/migrate --envfile client.env --try -- true")
}

// withoutNotice removes the line that a run prints if a slow machine keeps it waiting.
func withoutNotice(printed string) string {
	return regexp.MustCompile(`^.* run: waiting for .*\n`).ReplaceAllString(printed, "")
}

// wantStopped waits for a replica, which must report TERM, start nothing and leave no process behind.
func (p *process) wantStopped() {
	p.t.Helper()
	err := p.wait()
	if p.shell.ProcessState.ExitCode() != 143 || strings.Contains(p.printed(), "serving") {
		p.t.Errorf("got %v and %q, want exit status 143 and no start", err, p.printed())
	}
	if syscall.Kill(-p.shell.Process.Pid, 0) == nil {
		p.t.Error("the script has exited before caddylock")
	}
}

func TestLeaderExamplePassesOnWhenTheLeaderStops(t *testing.T) {
	t.Parallel()
	r := newTeamMember(t)
	r.install("scheduler", "#!/bin/sh\necho leading\nread never\n")
	service := exampleCommand(t, "leader.service", `^ExecStart=(.*)$`)
	service = strings.Replace(service, "env -i", "env -i PATH=/usr/local/bin:/usr/bin", 1) // Unlike cron, systemd searches both.

	first := r.start(service)
	first.await("^leading$")
	second := r.start(service)
	r.awaitTeamKey("billing/scheduler", 1, 1)
	if got := withoutNotice(second.printed()); got != "" {
		t.Errorf("the waiting machine printed %q, want nothing", got)
	}

	must(t, first.shell.Process.Signal(syscall.SIGTERM))
	err := first.wait()
	accepted := fmt.Sprintf("\nSuccessExitStatus=%d\n", first.shell.ProcessState.ExitCode())
	if !strings.Contains(readFile(t, repository, "docs/examples/leader.service"), accepted) {
		t.Errorf("a stopped leader ends with %v, which the unit takes for a failure", err)
	}
	r.expect("caddylock query billing/scheduler --envfile client.env --who", `waiters=0 holders=1 name=(\S+-)?scheduler@`)
	second.await("^leading$")
}

func TestModelServerExampleKeepsItsLimitWhenCallersGiveUp(t *testing.T) {
	t.Parallel()
	const limit = 4
	var started atomic.Int32
	working, finish := context.WithCancel(t.Context())
	defer finish()
	model := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		started.Add(1)
		<-working.Done()
	}))
	t.Cleanup(model.Close)

	r := newReader(t)
	site := "http://" + ports.Free(t)
	addresses := strings.NewReplacer("llm.example.com {", site+" {\n\tbind 127.0.0.1", "llm:8000", model.URL)
	r.save("model-server.caddyfile", addresses.Replace(readFile(t, repository, "docs/examples/model-server.caddyfile")))
	r.run("caddy start --config model-server.caddyfile")

	results := make(chan error, limit)
	impatient, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	for range limit {
		go func() { results <- prompt(impatient, site) }()
	}
	poll.Until(t, "all slots are in use", func() bool { return started.Load() == limit })
	giveUp()
	for range limit {
		<-results
	}

	for range limit {
		go func() { results <- prompt(t.Context(), site) }()
	}
	r.awaitKey("gpu", limit, limit)
	if got := started.Load(); got != limit {
		t.Errorf("the model server works on %d requests, want %d", got, limit)
	}
	finish()
	for range limit {
		must(t, <-results)
	}
}

// prompt sends a request to a model server, and fails unless the answer is 200.
func prompt(ctx context.Context, site string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, site+"/v1/completions", strings.NewReader("{}"))
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("got %s, want 200", response.Status)
	}
	return nil
}

// exampleCommand returns a script that runs an example's command with only the example's variables.
// Each pattern has one group, and the last one finds the command.
func exampleCommand(t *testing.T, name string, patterns ...string) string {
	t.Helper()
	file := readFile(t, repository, "docs/examples/"+name)
	// An example that sets no address must fail, and not reach a server at the default one.
	script := `exec env -i HOME="$HOME" LOCK_ADDR=127.0.0.1:0`
	for _, pattern := range patterns {
		matches := regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(file, -1)
		if matches == nil {
			t.Fatalf("%s has no line that matches %s", name, pattern)
		}
		for _, match := range matches {
			script += " " + match[1]
		}
	}
	return script
}

// awaitKey waits until a key has these numbers of holders and waiters.
func (r *reader) awaitKey(key string, holders, waiters int) {
	r.t.Helper()
	poll.UntilNil(r.t, func() error {
		printed := r.run("caddylock show --json " + key)
		var shown struct{ Holders, Waiters int }
		must(r.t, json.Unmarshal([]byte(printed), &shown))
		if shown.Holders != holders || shown.Waiters != waiters {
			return fmt.Errorf("got %s, want %d holders and %d waiters", printed, holders, waiters)
		}
		return nil
	})
}
