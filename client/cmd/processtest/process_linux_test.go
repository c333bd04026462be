package processtest

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// pid returns the process ID that the command wrote to the file "pid".
func (s *shell) pid() int {
	s.t.Helper()
	pid, err := strconv.Atoi(strings.TrimSpace(s.read("pid")))
	if err != nil {
		s.t.Fatal(err)
	}
	return pid
}

func isStopped(pid int) bool {
	state, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return strings.Contains(string(state), ") T ")
}

func TestProcessKillingWrapperKillsGroup(t *testing.T) {
	s := newShell(t)
	s.serve()
	cmd := s.startRun("k", []string{"--lease", "6s"}, `sleep 1000 & echo $! >pid; echo begun; wait`)
	pid := s.pid()
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	poll.Until(t, "the command's child is gone", func() bool { return !isRunning(pid) })
	poll.Until(t, "the lease has ended", func() bool { return s.isFree("k") })
}

func TestProcessSignalEndsStoppedCommand(t *testing.T) {
	s := newShell(t)
	s.serve()
	cmd := s.startRun("k", nil, `echo $$ >pid; echo begun; kill -STOP $$; echo continued`)
	poll.Until(t, "the command is stopped", func() bool { return isStopped(s.pid()) })
	_ = cmd.Process.Signal(syscall.SIGINT)
	s.wantExit(cmd, cli.ExitSignal+int(syscall.SIGINT))
}

// The wrapper learns of a stop late, and of a stopped child not at all.
func TestProcessSignalEndsStoppedChild(t *testing.T) {
	s := newShell(t)
	s.serve()
	cmd := s.startRun("k", nil, `trap 'wait; exit 3' TERM; sh -c 'echo $$ >pid; echo begun; kill -STOP $$' & wait`)
	poll.Until(t, "the child is stopped", func() bool { return isStopped(s.pid()) })
	_ = cmd.Process.Signal(syscall.SIGTERM)
	s.wantExit(cmd, 3)
}

// timeout moves itself and its child to a new process group.
func TestProcessDescendantsInOtherGroupsEndBeforeRelease(t *testing.T) {
	s := newShell(t)
	s.serve()
	for name, c := range map[string]struct {
		flags, trap, rest string
		code              int
	}{
		"left-behind": {"--grace 10ms", "trap '' TERM", "", cli.ExitOther},
		"lost":        {"--lease 6s --grace 1h", ":", `$caddylock release lost $LOCK_TOKEN; wait`, cli.ExitNotHeld},
	} {
		s.writeExecutable("work", c.trap+"; echo $$ >"+name+"; exec sleep 1000")
		s.writeExecutable("job", "timeout 1000 sh work >/dev/null 2>&1 & until [ -s "+name+" ]; do sleep 0.01; done; cp "+name+" pid; "+c.rest)
		_, stderr, code := s.finish(s.inShell("sh", `$caddylock run `+name+" "+c.flags+" -- ./job"))
		if pid := s.pid(); code != c.code || isRunning(pid) {
			t.Errorf("%s: got exit code %d and stderr %q, want %d and the end of process %d", name, code, stderr, c.code, pid)
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

// The inner wrapper ignores TERM here, so any TERM that reaches its command is the outer one's.
func TestProcessOuterRunLeavesTERMToNestedRun(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.writeExecutable("work", `echo $$ >pid; trap 'echo TERM >out' TERM; $caddylock release k $outer; while :; do sleep 0.01; done`)
	s.writeExecutable("job", `trap '' TERM; outer=$LOCK_TOKEN $caddylock run inner -- env --default-signal=TERM sh work`)
	_, stderr, code := s.finish(s.inShell("sh", `$caddylock run k --lease 6s --grace 200ms -- ./job`))
	if code != cli.ExitNotHeld || s.read("out") != "" || isRunning(s.pid()) {
		t.Errorf("got exit code %d, stderr %q and output %q, want a command that got only KILL", code, stderr, s.read("out"))
	}
}

func TestProcessDaemonsAndEarlierChildrenOutliveRun(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.writeExecutable("work", "echo $$ >>pids; exec sleep 60")
	_, stderr, code := s.finish(s.inShell("sh", `
		: >pids; timeout 60 sh work >/dev/null 2>&1 &
		until [ -s pids ]; do sleep 0.01; done
		exec $caddylock run k --grace 10ms -- sh -c '
			setsid sh work >/dev/null 2>&1 &
			until [ $(wc -l <pids) = 2 ]; do sleep 0.01; done'`))
	if code != 0 || stderr != "" {
		t.Errorf("got exit code %d and stderr %q, want 0 and none", code, stderr)
	}
	for text := range strings.FieldsSeq(s.read("pids")) {
		if pid, err := strconv.Atoi(text); err != nil || syscall.Kill(pid, syscall.SIGKILL) != nil {
			t.Errorf("process %s was terminated", text)
		}
	}
}

// The wrapper adopts the command's orphans, so it must reap them.
func TestProcessOrphansAreReaped(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.want(0, "run", "k", "--", "sh", "-c", `
		for i in 1 2 3 4 5; do (sleep 0.01 &); done
		for i in $(seq 200); do
			sleep 0.05
			zombies=$(cat /proc/[0-9]*/stat 2>/dev/null | grep -c ") Z $PPID ")
			[ "$zombies" = 0 ] && exit 0
		done
		exit 1`)
}

func TestProcessIgnoredSignalsStayIgnored(t *testing.T) {
	s := newShell(t)
	s.serve()
	for _, signals := range []string{"", "TERM", "HUP INT QUIT", "USR1 USR2 ALRM", "PIPE", "TSTP TTIN TTOU", "XCPU XFSZ PWR"} {
		script := "for sig in " + signals + "; do trap '' $sig; done" + `; grep SigIgn /proc/self/status; $caddylock run k -- grep SigIgn /proc/self/status`
		out, stderr, code := s.finish(s.inShell("sh", script))
		if without, within, _ := strings.Cut(out, "\n"); code != 0 || within != without+"\n" {
			t.Errorf("%s: without the wrapper %q, with it %q; stderr %q", signals, without, within, stderr)
		}
	}
}

// flock behaves the same way.
func TestProcessIgnoredSignalEndsNeitherWrapperNorCommand(t *testing.T) {
	s := newShell(t)
	s.serve()
	script := `trap '' TERM; $caddylock run k -- sh -c 'kill -TERM $PPID $$; sleep 0.1; exit 3'; exit $?`
	if _, stderr, code := s.finish(s.inShell("sh", script)); code != 3 {
		t.Errorf("got exit code %d, want 3; stderr %q", code, stderr)
	}
}

func TestProcessFrozenCandidateIsPassedOverAndLeadsLater(t *testing.T) {
	effort.SkipIfQuick(t)
	s := newShell(t)
	s.serve()
	release := s.block()
	frozen := s.enqueue("k", 1, "run k --candidate --lease 1h -- echo frozen >>order")
	next := s.enqueue("k", 2, "run k --candidate -- echo next >>order")
	_ = frozen.Process.Signal(syscall.SIGSTOP)
	poll.Until(t, "the first candidate is frozen", func() bool { return isStopped(frozen.Process.Pid) })

	release()
	poll.Until(t, "the next candidate has led", func() bool { return s.read("order") == "next\n" })
	s.wantExit(next, 0)

	_ = frozen.Process.Signal(syscall.SIGCONT)
	s.wantExit(frozen, 0)
	wantParts(t, s.read("order"), "next\nfrozen\n")
}
