package docs

import (
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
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

func TestImitationOfCeleryFinishesItsTaskOnlyUnderTini(t *testing.T) {
	t.Parallel()
	checkRecipesWithTini(t, func(r *reader) { r.install("celery", celeryImitation) })
}

func TestCeleryFinishesItsTaskOnlyUnderTini(t *testing.T) {
	effort.SkipUnlessFull(t, "starts Celery four times")
	t.Parallel()
	checkRecipesWithTini(t, func(r *reader) {
		r.borrow("celery", "celery")
		r.save("app.py", celeryApp)
	})
}

// checkRecipesWithTini stops the recipes of the page and the help while their task runs.
func checkRecipesWithTini(t *testing.T, installCelery func(*reader)) {
	r := newTeamMember(t)
	r.borrow("tini", "tini")
	installCelery(r)
	onPage := r.block("docs/use/election.md", "tini")
	inHelp := regexp.MustCompile(`caddylock run KEY -- tini .*`).FindString(r.run("caddylock help jobs"))
	inHelp = strings.Replace(inHelp, "KEY", "billing/celery --envfile client.env", 1)

	// begin returns the run, and a script that succeeds while the task's process exists.
	begin := func(recipe string) (run *process, taskExists string) {
		run = r.start("rm -f finish done; exec " + recipe)
		return run, "kill -0 " + strings.Fields(run.await(`task \d+ has begun`))[1]
	}

	for _, recipe := range []string{onPage, inHelp} {
		run, _ := begin(recipe)
		must(t, run.shell.Process.Signal(syscall.SIGTERM))
		run.await("Warm shutdown")
		r.awaitTeamKey("billing/celery", 1, 0)
		r.save("finish", "")
		run.succeed()
		r.run("test -e done")
	}

	// Without tini, TERM must reach the task. Any narrower rule lets the step of a cancelled script work on.
	run, taskExists := begin(strings.Replace(onPage, "tini -s -- ", "", 1))
	must(t, run.shell.Process.Signal(syscall.SIGTERM))
	_ = run.wait()
	r.run("! " + taskExists + " && ! test -e done")

	run, taskExists = begin(onPage)
	token := fencingToken.FindString(r.run("caddylock query billing/celery --envfile client.env"))
	r.run("caddylock release billing/celery --envfile client.env " + token)
	if _ = run.wait(); run.shell.ProcessState.ExitCode() != 79 {
		t.Errorf("after a loss: got %v, want exit code 79:\n%s", run.shell.ProcessState, run.printed())
	}
	r.run("! " + taskExists + " && ! test -e done")
}

func TestTrapOfAScriptWaitsForItsStepOnlyUnderTini(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	r.borrow("tini", "tini")
	r.startServer()
	r.save("job", `trap 'echo cleanup; exit' TERM; sh -c 'echo begun; read line; echo finished'; while :; do sleep 0.05; done`)

	run := r.start("exec caddylock run k -- sh job")
	run.await("^begun$")
	must(t, run.shell.Process.Signal(syscall.SIGTERM))
	run.await("^cleanup$")

	run = r.start("exec caddylock run k --verbose -- tini -s -- sh job")
	run.await("^begun$")
	must(t, run.shell.Process.Signal(syscall.SIGTERM))
	run.await("forwarding a signal")
	run.enter("")
	run.await("^finished\ncleanup$")
}
