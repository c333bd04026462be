package docs

import (
	"fmt"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// celeryImitation stops as Celery does. After TERM it waits for its task, which itself would die of TERM.
const celeryImitation = `#!/bin/sh
trap 'echo Warm shutdown' TERM
sh -c 'echo "task $$ has begun"; until [ -e finish ]; do sleep 0.05; done; : >done' &
until wait; do :; done
`

// celeryApp has the same task for the real Celery, with a folder as its broker.
const celeryApp = `
import os, pathlib, time
from celery import Celery, signals

app = Celery(broker="filesystem://")
app.conf.broker_transport_options = {"data_folder_in": "queue", "data_folder_out": "queue"}
app.conf.worker_concurrency = 1
os.makedirs("queue", exist_ok=True)

@app.task
def work() -> None:
    print(f"task {os.getpid()} has begun")
    while not os.path.exists("finish"):
        time.sleep(0.05)
    pathlib.Path("done").touch()

@signals.worker_ready.connect
def send_task(**_: object) -> None:
    work.delay()
`

func TestImitationOfCeleryFinishesItsTaskOnlyWithSignalMain(t *testing.T) {
	t.Parallel()
	checkRecipesForCelery(t, func(r *reader) { r.install("celery", celeryImitation) })
}

func TestCeleryFinishesItsTaskOnlyWithSignalMain(t *testing.T) {
	effort.SkipUnlessFull(t, "starts Celery eight times")
	t.Parallel()
	checkRecipesForCelery(t, func(r *reader) {
		r.borrow("celery", "celery")
		r.save("app.py", celeryApp)
	})
}

// checkRecipesForCelery stops the recipes of the page, the help and the unit while their task runs.
func checkRecipesForCelery(t *testing.T, installCelery func(*reader)) {
	r := newTeamMember(t)
	installCelery(r)
	onPage := r.block("docs/use/election.md", "--signal-main")
	inHelp := regexp.MustCompile(`caddylock run KEY --signal-main .*`).FindString(r.run("caddylock help jobs"))
	inHelp = strings.Replace(inHelp, "KEY", "billing/celery --envfile client.env", 1)
	unit := readFile(t, repository, "docs/examples/worker.service")
	inUnit := regexp.MustCompile(`(?m)^ExecStart=(.*)$`).FindStringSubmatch(unit)[1]

	// begin returns the run, and all its processes.
	begin := func(recipe string) (run *process, pids []int) {
		run = r.start("rm -f finish done; exec " + recipe)
		run.await(`task \d+ has begun`)
		return run, family(run.shell.Process.Pid)
	}
	wantCut := func(run *process, pids []int) {
		t.Helper()
		_ = run.wait()
		awaitEnd(t, pids)
		r.run("! test -e done")
	}
	release := func() {
		token := fencingToken.FindString(r.run("caddylock query billing/celery --envfile client.env"))
		r.run("caddylock release billing/celery --envfile client.env " + token)
	}

	for _, recipe := range []string{onPage, inHelp, inUnit} {
		run, pids := begin(recipe)
		if recipe != inUnit || strings.Contains(unit, "\nKillMode=mixed\n") {
			pids = pids[:1] // By default, systemd signals all processes.
		}
		for _, pid := range pids {
			_ = syscall.Kill(pid, syscall.SIGTERM)
		}
		run.await("Warm shutdown")
		r.awaitTeamKey("billing/celery", 1, 0)
		r.save("finish", "")
		run.succeed()
		r.run("test -e done")

		run, pids = begin(recipe)
		must(t, run.shell.Process.Kill())
		wantCut(run, pids)
		release()
	}

	// Without the flag, TERM must reach the task. Any narrower rule lets the step of a cancelled script work on.
	run, pids := begin(strings.Replace(onPage, "--signal-main ", "", 1))
	must(t, run.shell.Process.Signal(syscall.SIGTERM))
	wantCut(run, pids)

	run, pids = begin(onPage)
	release()
	wantCut(run, pids)
	if run.shell.ProcessState.ExitCode() != 79 {
		t.Errorf("after a loss: got %v, want exit code 79:\n%s", run.shell.ProcessState, run.printed())
	}
}

// awaitEnd waits until each of the processes is gone or a zombie.
func awaitEnd(t *testing.T, pids []int) {
	t.Helper()
	for _, pid := range pids {
		poll.Until(t, fmt.Sprintf("process %d has ended", pid), func() bool {
			stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
			return err != nil || strings.Contains(string(stat), ") Z ")
		})
	}
}

// gunicornApp and nginxConfig pass each request on to the URL BACKEND.
const gunicornApp = `
from typing import Callable
from urllib.request import urlopen

def app(_: object, start_response: Callable[..., object]) -> list[bytes]:
    body = urlopen("BACKEND").read()
    start_response("200 OK", [])
    return [body]
`

const nginxConfig = `
daemon off;
pid nginx.pid;
error_log stderr notice;
events {}
http {
	access_log off;
	client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
	server {
		listen ADDRESS;
		location / { proxy_pass BACKEND; }
	}
}
`

func TestWebServerFinishesItsRequestsAndDiesWithAKilledRun(t *testing.T) {
	effort.SkipUnlessFull(t, "starts gunicorn and nginx")
	t.Parallel()
	for program, c := range map[string]struct {
		file, text, args string
		// stop is the server's signal for a graceful stop.
		stop syscall.Signal
		// reloaded and stopping match the server's log.
		reloaded, stopping string
	}{
		"gunicorn": {"app.py", gunicornApp, "--bind ADDRESS app:app", syscall.SIGTERM, "(?s)Hang up.*Booting worker", "Handling signal: term"},
		"nginx":    {"nginx.conf", nginxConfig, "-e stderr -p . -c nginx.conf", syscall.SIGQUIT, "gracefully shutting down", "SIGQUIT"},
	} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			r := newReader(t)
			r.borrow(program, program)
			r.startServer()
			var arrived, answered atomic.Int32
			backend := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
				for own := arrived.Add(1); answered.Load() < own && request.Context().Err() == nil; {
					time.Sleep(10 * time.Millisecond)
				}
			}))
			t.Cleanup(func() { answered.Store(math.MaxInt32); backend.Close() })
			address := ports.Free(t)
			local := strings.NewReplacer("ADDRESS", address, "BACKEND", backend.URL)
			r.save(c.file, local.Replace(c.text))

			start := func() *process {
				return r.start("exec caddylock run web --signal-main -- " + program + " " + local.Replace(c.args))
			}
			// send returns once a worker has a request. Its result waits for the answer.
			send := func() (finish func() error) {
				poll.UntilNil(t, func() error {
					conn, err := net.Dial("tcp", address)
					if err != nil {
						return err
					}
					return conn.Close()
				})
				result := make(chan error, 1)
				go func() { result <- prompt(t.Context(), "http://"+address) }()
				poll.Until(t, "a worker has the request", func() bool { return arrived.Load() > answered.Load() })
				return func() error { answered.Add(1); return <-result }
			}

			run := start()
			for _, step := range []struct {
				signal syscall.Signal
				log    string
			}{{syscall.SIGHUP, c.reloaded}, {c.stop, c.stopping}} {
				finish := send()
				must(t, run.shell.Process.Signal(step.signal))
				run.await(step.log)
				r.awaitKey("web", 1, 0)
				must(t, finish())
			}
			run.succeed()

			run = start()
			finish := send()
			pids := family(run.shell.Process.Pid)
			must(t, run.shell.Process.Kill())
			awaitEnd(t, pids)
			if finish() == nil {
				t.Error("a worker has answered after its run was killed")
			}
		})
	}
}
