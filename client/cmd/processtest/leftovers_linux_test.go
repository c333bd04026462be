package processtest

import (
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/poll"
)

// awaitSleep ends a script when the process in the file "pid" has become sleep.
const awaitSleep = `until [ -s pid ] && grep -qx sleep /proc/$(cat pid)/comm; do sleep 0.05; done; `

func TestProcessRunThatTerminatesBackgroundWorkFailsAndNamesIt(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.writeExecutable("job", `(sleep 60; echo copied) & echo $! >pid`)
	for flags, code := range map[string]int{"--grace 100ms": cli.ExitOther, "--grace 1h --at-most 3s": cli.ExitTooLong} {
		_, stderr := s.wantOf(code, s.inShell("sh", "$caddylock run k "+flags+" -- sh job"))
		wantParts(t, stderr, strconv.Itoa(s.pid())+` "sh"`, "has failed", `"wait"`, "--stop-helpers", "setsid")
	}
}

func TestProcessTimeLimitEndsWorkersDespiteStopHelpers(t *testing.T) {
	s := newShell(t)
	s.serve()
	run := s.startRun("k", strings.Fields("--stop-helpers --grace 1h --at-most 2s"),
		`echo begun; TORCHELASTIC_RUN_ID=7 setsid -f sleep 600`)
	s.wantExit(run, cli.ExitTooLong)
	if s.printed("k", "--stop-helpers") {
		t.Errorf("got %q, want the flag to be named only where it would help", s.read("out-k"))
	}
}

func TestProcessHelpersAreTerminatedAndFailNoRun(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ flags, script string }{
		"the sleep of a killed watchdog": {"", `(sleep 60 & echo $! >pid; wait; kill $$) & ` + awaitSleep + `kill $!; wait`},
		"a declared helper":              {"--stop-helpers", `tail -f /dev/null & echo $! >pid`},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShell(t)
			s.serve()
			s.writeExecutable("job", c.script)
			_, stderr := s.want(0, strings.Fields("run k --grace 100ms "+c.flags+" -- sh job")...)
			if stderr != "" || isRunning(s.pid()) {
				t.Errorf("got the notice %q, or the helper has outlived the run", stderr)
			}
		})
	}
}

func TestProcessDeclaredHelperMayFinishInItsGraceAfterTheTimeLimit(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.want(0, "run", "k", "--stop-helpers", "--grace", "1h", "--at-most", "3s", "--", "sh", "-c", `(sleep 4; echo flushed >out) &`)
	wantParts(t, s.read("out"), "flushed")
}

// pg_ctl without a log file starts its server in this way, and so does Python's start_new_session.
func TestProcessDetachedProcessOutlivesAnOrdinaryFailureAndIsNamedIfItHasTheJobsStreams(t *testing.T) {
	s := newShell(t)
	s.serve()
	for name, c := range map[string]struct {
		redirection, end string
		code, warnings   int
	}{
		"a failure":                   {"", "exit 1", 1, 1},
		"a failed ssh":                {"", "exit 255", 255, 1},
		"a broken pipe":               {"", "exit 141", 141, 1},
		"a failure with leftovers":    {"", "tail -f /dev/null & exit 1", 1, 1},
		"a success":                   {"", "exit 0", 0, 0},
		"a success with leftovers":    {"", "tail -f /dev/null &", cli.ExitOther, 0},
		"a service with its own file": {">log 2>&1", "exit 1", 1, 0},
	} {
		run := s.startRun("k", []string{"--grace", "100ms"},
			`rm -f pid; setsid -f sh -c 'echo $$ >pid; exec sleep 600' `+c.redirection+"; "+awaitSleep+"echo begun; "+c.end)
		pid := s.pid()
		s.wantExit(run, c.code)

		if syscall.Kill(pid, syscall.SIGKILL) != nil || !s.isFree("k") {
			t.Errorf("%s: the process was terminated, or the key is held", name)
		}
		warning := "that it has detached (" + strconv.Itoa(pid) + ` "sleep")`
		if printed := s.read("out-k"); strings.Count(printed, warning) != c.warnings {
			t.Errorf("%s: got %q, want %d warnings", name, printed, c.warnings)
		}
	}
}

// reuseGroupID gives the ID of the command's empty group to a stranger, while the run waits for a worker.
// It evaluates its argument, and prints the signal of which the stranger dies. The wrapper is stopped for a
// moment, so that none of its threads takes the ID.
const reuseGroupID = `
	$caddylock run k --grace 100ms -- sh job 2>notice &
	run=$!
	until grep -qs 'stays held' notice; do sleep 0.05; done
	read -r group <group; read -r worker <pid

	kill -STOP $run
	while grep -L ') T ' /proc/$run/task/*/stat | grep -q .; do sleep 0.05; done
	echo $((group - 1)) >/proc/sys/kernel/ns_last_pid
	setsid sleep 60 &
	[ $! = $group ] || exit 1
	until grep -qx sleep /proc/$group/comm; do sleep 0.05; done
	kill -CONT $run

	eval "$1"
	wait $run
	while kill -0 $worker; do sleep 0.05; done
	kill -USR1 $group
	wait $group
	kill -l $?`

func TestProcessRunSparesAStrangerThatHasTheIDOfItsEmptyGroup(t *testing.T) {
	t.Parallel()
	const inNamespace = "unshare --map-root-user --pid --kill-child --mount-proc "
	if out, err := exec.Command("sh", "-c", inNamespace+"sh -c 'echo 9 >/proc/sys/kernel/ns_last_pid'").CombinedOutput(); err != nil {
		t.Skipf("cannot choose IDs in a PID namespace: %v: %s", err, out)
	}
	for name, end := range map[string]string{"the worker ends": "kill $worker", "TERM": "kill $run", "KILL": "kill -KILL $run"} {
		t.Run(name, func(t *testing.T) {
			s := newShell(t)
			s.serve()
			s.writeExecutable("job", `echo $$ >group; TORCHELASTIC_RUN_ID=7 setsid -f sh -c 'echo $$ >pid; exec sleep 60' >log; `+awaitSleep)
			s.writeExecutable("reuse", reuseGroupID)
			if out, stderr, _ := s.finish(s.inShell("sh", "exec "+inNamespace+"sh reuse '"+end+"'")); out != "USR1\n" {
				t.Errorf("the stranger died of %q, want the test's USR1; stderr %q", out, stderr)
			}
		})
	}
}

// Perl overwrites its environment with a title, as Python's setproctitle does without SPT_NOENV.
func TestProcessKillingWrapperKillsWorkerThatSetsItsTitle(t *testing.T) {
	skipWithoutPerl(t)
	s := newShell(t)
	s.serve()
	s.writeExecutable("work", `$0 = "worker " x 1e5 unless $ENV{SPT_NOENV}; open PID, ">pid"; print PID $$; close PID; sleep 60`)
	run := s.startRun("k", nil, "echo begun; setsid -w perl work; :")
	poll.Until(t, "the worker has its title", func() bool { return s.read("pid") != "" })

	_ = run.Process.Kill()
	poll.Until(t, "the worker has ended", func() bool { return !isRunning(s.pid()) })
}

func TestProcessRunKeepsTheUsersValueOfSPTNOENV(t *testing.T) {
	s := newShell(t)
	s.serve()
	out, _ := s.wantOf(0, s.inShell("sh", `for value in -uSPT_NOENV SPT_NOENV= SPT_NOENV=yes; do env $value $caddylock run k -- printenv SPT_NOENV; done`))
	if want := "1\n\nyes\n"; out != want {
		t.Errorf("got %q, want %q", out, want)
	}
}
