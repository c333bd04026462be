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
		wantParts(t, stderr, strconv.Itoa(s.pid())+` "sh"`, "has failed", `"wait"`, "setsid")
		if strings.Contains(stderr, "--stop-helpers") != (code == cli.ExitOther) {
			t.Errorf("%s: got %q, want the flag to be named only where it would help", flags, stderr)
		}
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

func TestProcessDeclaredHelperMayFinishInItsGrace(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.want(0, "run", "k", "--stop-helpers", "--grace", "1h", "--", "sh", "-c",
		`(while kill -0 $$ 2>/dev/null; do sleep 0.05; done; sleep 0.5; echo flushed >out) &`)
	wantParts(t, s.read("out"), "flushed")
}

// pg_ctl without a log file starts its server in this way, and so does Python's start_new_session.
func TestProcessServiceWithTheJobsStreamsOutlivesAnOrdinaryFailure(t *testing.T) {
	s := newShell(t)
	s.serve()
	run := s.startRun("k", nil, `setsid -f sh -c 'echo $$ >pid; exec sleep 60'; `+awaitSleep+`echo begun; exit 1`)
	s.wantExit(run, 1)
	if syscall.Kill(s.pid(), syscall.SIGKILL) != nil {
		t.Error("the service was terminated")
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
