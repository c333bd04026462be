package processtest

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/poll"
)

// recorder writes the signals that it gets to the file that its argument names. As "main" it first runs
// itself as "child". It exits once the file "end-NAME" exists.
const recorder = `for sig in HUP TERM USR1 USR2 ALRM ABRT INT QUIT WINCH; do trap "echo $sig >>$1" $sig; done
if [ $1 = main ]; then env --default-signal sh recorder child & else echo $$ >pid; echo begun; fi
while [ -e recorder -a ! -e end-$1 ]; do sleep 0.05 & wait $!; done`

// startRecorders starts recorder with --signal-main.
func (s *shell) startRecorders(flags ...string) *exec.Cmd {
	s.t.Helper()
	s.writeExecutable("recorder", recorder)
	return s.startRun("k", append(flags, "--signal-main"), "ulimit -c 0; echo $LOCK_TOKEN >token; exec sh recorder main")
}

// awaitSignals waits until a recorder has got exactly these signals.
func (s *shell) awaitSignals(name, want string) {
	s.t.Helper()
	poll.UntilNil(s.t, func() error {
		if got := strings.Join(strings.Fields(s.read(name)), " "); got != want {
			return fmt.Errorf("%s got %q, want %q", name, got, want)
		}
		return nil
	})
}

func TestProcessSignalMainKeepsSixSignalsFromTheChildren(t *testing.T) {
	s := newShell(t)
	s.serve()
	run := s.startRecorders("--grace", "1h")
	var sent []string
	for _, name := range strings.Fields("HUP TERM TERM USR1 USR2 ALRM ABRT INT QUIT WINCH") {
		_ = run.Process.Signal(unix.SignalNum("SIG" + name))
		sent = append(sent, name)
		s.awaitSignals("main", strings.Join(sent, " "))
		if _, forGroup, _ := strings.Cut(strings.Join(sent, " "), "ABRT "); forGroup != "" {
			s.awaitSignals("child", forGroup)
		}
	}

	// The command leaves its child behind, which has not had the job's TERM.
	s.writeExecutable("end-main", "")
	s.awaitSignals("child", "INT QUIT WINCH TERM")
	_ = run.Process.Signal(syscall.SIGUSR1)
	s.awaitSignals("child", "INT QUIT WINCH TERM USR1")
	s.match(0, "query k", "k held .*")
	s.writeExecutable("end-child", "")
	s.wantExit(run, 0)
}

func TestProcessSignalMainSparesNoProcessAfterALossOrTheTimeLimit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		flags string
		// stopFirst reports whether the command gets a TERM before the end.
		stopFirst bool
		code      int
	}{
		"loss":                {"--lease 9s", false, cli.ExitNotHeld},
		"loss during a stop":  {"--lease 9s", true, cli.ExitNotHeld},
		"limit during a stop": {"--at-most 3s", true, cli.ExitTooLong},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShell(t)
			s.serve()
			run := s.startRecorders(strings.Fields(c.flags + " --grace 1h")...)
			if c.stopFirst {
				_ = run.Process.Signal(syscall.SIGTERM)
				s.awaitSignals("main", "TERM")
			}
			if c.code == cli.ExitNotHeld {
				s.want(0, "release", "k", strings.TrimSpace(s.read("token")))
			}

			s.awaitSignals("child", "TERM")
			s.writeExecutable("end-main", "")
			s.writeExecutable("end-child", "")
			s.wantExit(run, c.code)
			s.awaitSignals("main", "TERM")
			s.awaitSignals("child", "TERM")
		})
	}
}

// A relay such as tini gives its child another group. That child survives if it lacks the run's
// environment, as nginx does.
func TestProcessKilledRunWithSignalMainKillsAChildWithoutItsEnvironment(t *testing.T) {
	s := newShell(t)
	s.serve()
	run := s.startRun("k", []string{"--signal-main"}, `exec env -i sh -c 'sleep 60 & echo $! >pid; echo begun; wait'`)
	_ = run.Process.Kill()
	poll.Until(t, "the child has ended", func() bool { return !isRunning(s.pid()) })
}

// bash goes on with a script whose step has survived INT.
func TestProcessINTWithSignalMainEndsAScriptBeforeItsNextStep(t *testing.T) {
	s := newShell(t)
	s.serve()
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip(err)
	}
	s.writeExecutable("job", `sh -c 'echo begun; exec sleep 60'; echo next step`)
	run := s.startRun("k", []string{"--signal-main"}, "exec bash job")
	_ = run.Process.Signal(syscall.SIGINT)
	s.wantExit(run, cli.ExitSignal+int(syscall.SIGINT))
	if s.printed("k", "next step") {
		t.Error("the script has gone on")
	}
}

// If the command alone got TERM by default, the trap would wait while a cancelled deploy works on.
func TestProcessTERMWithoutSignalMainEndsTheStepOfAScript(t *testing.T) {
	s := newShell(t)
	s.serve()
	run := s.startRun("k", nil, `trap 'exit 3' TERM; sh -c 'echo begun; exec sleep 60'; :`)
	_ = run.Process.Signal(syscall.SIGTERM)
	s.wantExit(run, 3)
}

func TestProcessCtrlZWithSignalMainStopsAllAndReturnsTheTerminal(t *testing.T) {
	p := newInteractiveShell(t)
	run := strings.TrimSuffix(p.run, "--") + "--signal-main --"
	p.enter(run + " sh " + p.script(`trap 'kill $!; wait; exit 6' CONT; sleep 1000 & echo $! >child; echo $PPID >pid; echo begun >>out; wait`) + "\n")
	p.awaitOutput("begun")
	p.enter("\x1a")
	p.enter("echo prompt >>out\n")
	p.awaitOutput("prompt")
	child, err := strconv.Atoi(strings.TrimSpace(p.read("child")))
	if err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the wrapper and the command's child are stopped", func() bool { return isStopped(p.pid()) && isStopped(child) })
	p.enter("fg; echo code $? >>out; exit\n")
	p.awaitOutput("code 6")
}
