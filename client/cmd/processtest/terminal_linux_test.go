package processtest

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/poll"
)

// newTerminal returns both ends of a pseudo-terminal. Writing to ours simulates typing.
func newTerminal(t *testing.T) (ours, theirs *os.File) {
	t.Helper()
	ours, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ours.Close() })
	fd := int(ours.Fd())
	if err := unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	theirs, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = theirs.Close() })
	return ours, theirs
}

// onTerminal starts a run whose controlling terminal is the one that it returns.
// The command writes to the file out.
func (s *shell) onTerminal(script string) (cmd *exec.Cmd, keyboard *os.File) {
	s.t.Helper()
	cmd = s.caddylock("run", "k", "--", "sh", "-c", script)
	keyboard = s.startOnTerminal(cmd)
	poll.Until(s.t, "the command has begun", func() bool { return strings.Contains(s.read("out"), "begun") })
	return cmd, keyboard
}

func (s *shell) startOnTerminal(cmd *exec.Cmd) (keyboard *os.File) {
	s.t.Helper()
	keyboard = s.attachTerminal(cmd)
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = cmd.Process.Kill() })
	return keyboard
}

// attachTerminal makes cmd start in a session of its own, in the foreground of a new terminal.
func (s *shell) attachTerminal(cmd *exec.Cmd) (keyboard *os.File) {
	s.t.Helper()
	keyboard, theirs := newTerminal(s.t)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = theirs, theirs, theirs
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	return keyboard
}

// untilContinued is a script that exits with code 6 on SIGCONT. It must not fork after printing
// "begun". If a child is stopped before its exec, the shell waits for it and cannot stop.
const untilContinued = `trap 'echo continued >>out; kill $!; exit 6' CONT; sleep 1000 & echo begun >>out; wait`

func TestProcessCtrlCReachesTheCommandOnce(t *testing.T) {
	s := newShell(t)
	s.serve()
	cmd, keyboard := s.onTerminal(`trap 'echo int >>out' INT; trap 'exit 5' TERM; echo begun >>out; while :; do sleep 0.05; done`)
	if _, err := keyboard.WriteString("\x03"); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the command was interrupted", func() bool { return strings.Contains(s.read("out"), "int") })
	_ = cmd.Process.Signal(syscall.SIGTERM)
	s.wantExit(cmd, 5)
	if n := strings.Count(s.read("out"), "int"); n != 1 {
		t.Errorf("the command was interrupted %d times", n)
	}
	if !s.isFree("k") {
		t.Error("the lock is still held")
	}
}

func TestProcessCommandReadsFromTerminal(t *testing.T) {
	s := newShell(t)
	s.serve()
	cmd, keyboard := s.onTerminal(`echo begun >>out; read line; echo "read $line" >>out`)
	if _, err := keyboard.WriteString("yes\n"); err != nil {
		t.Fatal(err)
	}
	s.wantExit(cmd, 0)
	if !strings.Contains(s.read("out"), "read yes") {
		t.Errorf("the command wrote %q", s.read("out"))
	}
}

// A wrapper that leads its session has no shell to continue it, so it must resume the command
// instead of stopping.
func TestProcessCtrlZWithoutShellDoesNotHang(t *testing.T) {
	s := newShell(t)
	s.serve()
	cmd, keyboard := s.onTerminal(untilContinued)
	if _, err := keyboard.WriteString("\x1a"); err != nil {
		t.Fatal(err)
	}
	s.wantExit(cmd, 6)
	if !s.isFree("k") {
		t.Error("the lock is still held")
	}
}

// interactiveShell is a shell on a terminal. run is the command prefix that takes the lock "k".
type interactiveShell struct {
	*shell
	keyboard *os.File
	run      string
}

func newInteractiveShell(t *testing.T) *interactiveShell {
	t.Helper()
	s := newShell(t)
	s.serve()
	run := s.caddylock("run", "k", "--lease", "10m", "--")
	interactive := exec.Command("sh", "-i")
	interactive.Dir, interactive.Env = run.Dir, append(run.Env, "PS1=")
	return &interactiveShell{s, s.startOnTerminal(interactive), run.String()}
}

func (p *interactiveShell) enter(text string) {
	p.t.Helper()
	if _, err := p.keyboard.WriteString(text); err != nil {
		p.t.Fatal(err)
	}
}

func (p *interactiveShell) script(text string) (path string) {
	p.t.Helper()
	path = p.Path("script")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		p.t.Fatal(err)
	}
	return path
}

// awaitOutput waits until the file "out" contains the text.
func (p *interactiveShell) awaitOutput(what string) {
	p.t.Helper()
	poll.Until(p.t, fmt.Sprintf("%q is written", what), func() bool { return strings.Contains(p.read("out"), what) })
}

func TestProcessCtrlZAndFgStopAndContinueCommand(t *testing.T) {
	for name, line := range map[string]string{
		"alone": "%s", "before a pipe": "%s | cat", "behind a pipe": "sleep 0 | %s", "in a script": "sh -c '%s; exit $?'",
	} {
		t.Run(name, func(t *testing.T) {
			p := newInteractiveShell(t)
			p.enter(fmt.Sprintf(line, p.run+" sh "+p.script("echo $PPID >pid; "+untilContinued)) + "\n")
			p.awaitOutput("begun")
			p.enter("\x1a")
			p.enter("echo prompt >>out\n")
			p.awaitOutput("prompt") // the shell has the terminal
			// The wrapper stops a script around it first, and then itself. Unlike a person, a test can type in between.
			poll.Until(t, "the wrapper is stopped", func() bool { return isStopped(p.pid()) })
			if strings.Contains(p.read("out"), "continued") {
				t.Error("the command continued before fg")
			}
			p.enter("fg\n")
			p.awaitOutput("continued")
			p.enter("echo code $? >>out; exit\n")
			if p.awaitOutput("code"); name != "before a pipe" {
				p.awaitOutput("code 6")
			}
			if !p.isFree("k") {
				t.Error("the lock is still held")
			}
		})
	}
}

// A pager that reads the terminal from the background stops its whole group. That includes the
// wrapper, which must keep renewing the lock.
func TestProcessPagerKeepsTerminal(t *testing.T) {
	p := newInteractiveShell(t)
	command := p.script(`echo begun; until grep -q key out; do sleep 0.05; done; echo ended >>out`)
	p.enter(p.run + " sh " + command + " | { read begun; echo asks >>out; read key </dev/tty; echo key $key >>out; cat; }\n")
	p.awaitOutput("asks")
	p.enter("q\n")
	p.awaitOutput("key q")
	p.awaitOutput("ended")
}

// ssh and sudo read passwords from /dev/tty.
func TestProcessCommandGetsTerminalDespiteRedirectedInput(t *testing.T) {
	p := newInteractiveShell(t)
	p.enter(p.run + " sh " + p.script(`echo begun >>out; read word </dev/tty; echo got $word >>out`) + " </dev/null | cat\n")
	p.awaitOutput("begun")
	p.enter("secret\n")
	p.awaitOutput("got secret")
}

// The child takes the terminal before its exec fails.
func TestProcessFailedStartReturnsTerminal(t *testing.T) {
	p := newInteractiveShell(t)
	program := p.writeExecutable("program", "\x7fELF\x00") // invalid on every system
	p.enter("sh -c '" + p.run + " " + program + "; echo code $? >>out; read word </dev/tty; echo got $word >>out'\n")
	p.awaitOutput("code 126")
	p.enter("secret\n")
	p.awaitOutput("got secret")
}

func TestProcessBackgroundCommandGetsTerminalAfterFg(t *testing.T) {
	p := newInteractiveShell(t)
	p.enter(p.run + " sh " + p.script(`echo begun >>out; read word; echo got $word >>out`) + " &\n")
	p.awaitOutput("begun")
	p.enter("echo prompt >>out\n")
	p.awaitOutput("prompt")
	p.enter("fg\n")
	p.enter("secret\n")
	p.awaitOutput("got secret")
}

// The report of a stop can reach the wrapper after it has continued the command. A command that is
// continued in the background stops again at once, so this test causes many such reports.
func TestProcessLateReportOfStopIsNoCtrlZ(t *testing.T) {
	p := newInteractiveShell(t)
	script := p.script(`echo $$ >pid; echo begun $1 >>out; read word; echo got $word >>out`)
	for round := range 10 {
		p.enter(fmt.Sprintln(p.run, "sh", script, round, "&"))
		p.awaitOutput(fmt.Sprint("begun ", round))
		pid, err := strconv.Atoi(strings.TrimSpace(p.read("pid")))
		if err != nil {
			t.Fatal(err)
		}

		p.enter(fmt.Sprintf("fg; echo code $? in %d >>out\n", round))
		poll.Until(t, "the command has the terminal", func() bool {
			for range 1000 {
				_ = syscall.Kill(pid, syscall.SIGCONT)
			}
			foreground, err := unix.IoctlGetInt(int(p.keyboard.Fd()), unix.TIOCGPGRP)
			return err == nil && foreground == pid
		})
		p.enter("secret\n")
		p.awaitOutput(fmt.Sprint("got secret\ncode 0 in ", round))
	}
}

func setWidth(t *testing.T, terminal *os.File, width uint16) {
	t.Helper()
	if err := unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: width}); err != nil {
		t.Fatal(err)
	}
}

// screenOf runs a subcommand on a terminal with 60 columns and returns its output and exit code. It
// enters types at the confirmation prompt.
func (o *adminShell) screenOf(env []string, types string, args ...string) (shown string, code int) {
	o.t.Helper()
	return o.screenOfCommand(o.caddylock(append(args, "--address", o.admin)...), env, types)
}

func (o *adminShell) screenOfCommand(cmd *exec.Cmd, env []string, types string) (shown string, code int) {
	o.t.Helper()
	cmd.Env = append(append(cmd.Env, "TERM=xterm", "NO_COLOR="), env...)
	ours, theirs := newTerminal(o.t)
	setWidth(o.t, theirs, 60)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = theirs, theirs, theirs
	if err := cmd.Start(); err != nil {
		o.t.Fatal(err)
	}
	_ = theirs.Close()
	var text strings.Builder
	buffer := make([]byte, 4096)
	for {
		n, err := ours.Read(buffer) // Fails once the other end is closed.
		text.Write(buffer[:n])
		if err != nil {
			break
		}
		if types != "" && strings.Contains(text.String(), "[y/N] ") {
			if _, err := ours.WriteString(types); err != nil {
				o.t.Fatal(err)
			}
			types = ""
		}
	}
	_ = cmd.Wait()
	return strings.ReplaceAll(text.String(), "\r\n", "\n"), cmd.ProcessState.ExitCode()
}

func TestProcessTerminalOutputIsColouredAndFits(t *testing.T) {
	o := newOperator(t)
	o.acquire("orders/" + strings.Repeat("long", 50))
	shown, _ := o.screenOf(nil, "", "ls")
	if !strings.Contains(shown, "\x1b[1mKEY") || !strings.Contains(shown, "…") {
		t.Errorf("the terminal shows %q", shown)
	}
	shown, _ = o.screenOf([]string{"NO_COLOR=1"}, "", "ls")
	if strings.Contains(shown, "\x1b") {
		t.Errorf("without colours the terminal shows %q", shown)
	}
	for _, line := range strings.Split(shown, "\n") {
		if length := utf8.RuneCountInString(line); length > 60 {
			t.Errorf("a line has %d columns: %q", length, line)
		}
	}
}

func TestProcessForceReleaseAsksForConfirmation(t *testing.T) {
	o := newOperator(t)
	token := o.acquire("k")
	shown, code := o.screenOf(nil, "\n", "force-release", "k")
	if code != cli.ExitRefused || !strings.Contains(shown, token) || !strings.Contains(shown, "nothing was changed") {
		t.Errorf("empty answer: got exit code %d, want a refusal: %s", code, shown)
	}
	if o.isFree("k") {
		t.Fatal("the lock was released without confirmation")
	}
	if shown, code = o.screenOf(nil, "y\n", "force-release", "k"); code != 0 || !o.isFree("k") {
		t.Errorf("answer y: got exit code %d, want 0 and a free key: %s", code, shown)
	}
}

func TestProcessForceReleaseHolderPreviewsLocks(t *testing.T) {
	o := newOperator(t)
	o.acquire("k/1")
	o.acquire("k/2")
	args := []string{"force-release", "--holder", "127.0.0.1"}
	shown, code := o.screenOf(nil, "n\n", args...)
	if code != cli.ExitRefused || o.isFree("k/1") || !strings.Contains(shown, "k/2") || !strings.Contains(shown, "Force-release 2 locks held by 127.0.0.1?") {
		t.Errorf("answer n: got exit code %d, want a preview and a refusal: %s", code, shown)
	}
	if shown, code = o.screenOf(nil, "y\n", args...); code != 0 || !o.isFree("k/1") || !o.isFree("k/2") {
		t.Errorf("answer y: got exit code %d, want 0 and free keys: %s", code, shown)
	}
}

func TestProcessWatchingRepaintsUntilInterrupted(t *testing.T) {
	o := newOperator(t)
	cmd := o.caddylock("status", "--watch", "--address", o.admin)
	cmd.Env = append(cmd.Env, "TERM=xterm")
	screen := o.startOnTerminal(cmd)
	var text strings.Builder
	buffer := make([]byte, 4096)
	const home = "\x1b[H" // starts each screen
	for strings.Count(text.String(), home) < 3 {
		n, err := screen.Read(buffer)
		if err != nil {
			t.Fatalf("reading the terminal: %v after %q", err, text.String())
		}
		text.Write(buffer[:n])
	}
	if _, err := screen.WriteString("\x03"); err != nil {
		t.Fatal(err)
	}
	o.wantExit(cmd, 0)
}

// If Ctrl+C ended only the command, a script could go on to deploy after an interrupted build.
func TestProcessCtrlCEndsCallingScript(t *testing.T) {
	for name, line := range map[string]string{"alone": "%s", "before a pipe": "%s | cat"} {
		t.Run(name, func(t *testing.T) {
			p := newInteractiveShell(t)
			run := fmt.Sprintf(line, p.run+" sh "+p.script("echo begun >>out; exec sleep 1000"))
			p.enter("sh -c '" + run + "; echo next >>out'\n")
			p.awaitOutput("begun")
			p.enter("\x03")
			p.enter("echo prompt >>out\n")
			p.awaitOutput("prompt")
			if strings.Contains(p.read("out"), "next") {
				t.Error("the script continued after Ctrl+C")
			}
			if !p.isFree("k") {
				t.Error("the lock is still held")
			}
		})
	}
}

// The inner wrapper's group is never in the foreground, so it must take the terminal from the outer
// wrapper's group.
func TestProcessNestedRunGetsTerminal(t *testing.T) {
	p := newInteractiveShell(t)
	within := strings.Replace(p.run, " run k ", " run within ", 1)
	p.enter(p.run + " " + within + " sh " + p.script(`echo begun >>out; read word </dev/tty; echo got $word >>out`) + " | cat\n")
	p.awaitOutput("begun")
	p.enter("secret\n")
	p.awaitOutput("got secret")
}

// Only Ctrl+C is propagated to the wrapper's group.
func TestProcessSIGINTToWrapperSparesCaller(t *testing.T) {
	p := newInteractiveShell(t)
	wrapper := strings.ReplaceAll(p.run, "--lease 10m", "--lease 11m")
	p.enter(`sh -c '` + wrapper + ` sh ` + p.script(`echo begun >>out; kill -INT $PPID; exec sleep 1000`) + `; echo next >>out'` + "\n")
	p.awaitOutput("next")
}

// A stopped wrapper does not renew the lease, so nothing may keep working under it.
func TestProcessCtrlZStopsEveryDescendant(t *testing.T) {
	p := newInteractiveShell(t)
	p.writeExecutable("work", "trap '' TSTP; echo $$ >$1; echo $1 >>out; exec sleep 60")
	p.enter(p.run + " sh " + p.script("sh work deaf & timeout 60 sh work stray & setsid sh work session & wait") + "\n")
	var pids []int
	for _, name := range []string{"deaf", "stray", "session"} {
		p.awaitOutput(name)
		pid, _ := strconv.Atoi(strings.TrimSpace(p.read(name)))
		pids = append(pids, pid)
	}
	p.enter("\x1a")
	poll.Until(t, "all are stopped", func() bool { return isStopped(pids[0]) && isStopped(pids[1]) && isStopped(pids[2]) })
	p.enter("fg; exit\n")
	for _, pid := range pids {
		poll.Until(t, "the process continues", func() bool { return !isStopped(pid) })
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	poll.Until(t, "the lock is released", func() bool { return p.isFree("k") })
}

// A TERM handler that saves its state would overwrite the work of the next holder.
func TestProcessJobStoppedPastItsLeaseNeverRunsAgain(t *testing.T) {
	t.Parallel()
	for name, wake := range map[string]string{"fg": "fg", "kill": "kill %1; fg"} {
		t.Run(name, func(t *testing.T) {
			p := newInteractiveShell(t)
			p.writeExecutable("work", `trap 'echo $1 >>ran; exit' TERM CONT; sleep 1000 & echo $1 >>out; wait`)
			script := p.script("timeout 1000 sh work stray & setsid sh work session & . ./work")
			p.enter(strings.Replace(p.run, "10m", "6s", 1) + " sh " + script + " command 2>log\n")
			for _, name := range []string{"command", "stray", "session"} {
				p.awaitOutput(name)
			}
			p.enter("\x1a")
			poll.Until(t, "the lease has ended", func() bool { return p.isFree("k") })

			p.enter(wake + "; echo code $? >>out\n")
			p.awaitOutput("code 79")
			if ran := p.read("ran"); ran != "" {
				t.Errorf("these have run again: %q", ran)
			}
			wantParts(t, p.read("log"), "was stopped meanwhile, and was killed")
		})
	}
}
