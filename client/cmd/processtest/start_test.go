//go:build unix

package processtest

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/commands"
	"github.com/caddylock/caddylock/test/executable"
	"github.com/caddylock/caddylock/test/poll"
)

// writeExecutable creates an executable in the shell's directory and returns its relative path.
func (s *shell) writeExecutable(name, text string) string {
	s.t.Helper()
	if err := executable.Write(s.Path(name), text); err != nil {
		s.t.Fatal(err)
	}
	return "./" + name
}

// Such scripts also run under cron, flock, env and nice.
func TestProcessScriptsWithoutShebangRun(t *testing.T) {
	s := newShell(t)
	s.serve()
	for name, text := range map[string]string{
		"plain": "echo ran $1\n", "blank line first": "\n#!/bin/sh\necho ran $1\n", "byte-order mark first": "\ufeff#!/bin/sh\necho ran $1\n",
		"data behind the code": "echo ran $1; exit\n\x00\x01",
	} {
		script := s.writeExecutable(name, text)
		if out, _, code := s.lock("run", "k", "--", script, "well"); out != "ran well\n" || code != 0 {
			t.Errorf("%s: got %q and exit code %d, want the script's output and 0", name, out, code)
		}
	}
	s.want(0, "run", "k", "--", s.writeExecutable("empty", ""))
}

func TestProcessStartFailuresAreExplainedAndFreeTheKeys(t *testing.T) {
	s := newShell(t)
	s.serve()
	// The ELF header of a MIPS program.
	binary := s.writeExecutable("binary", "\x7fELF\x02\x01\x01"+strings.Repeat("\x00", 9)+"\x02\x00\x08\x00"+strings.Repeat("\x00", 100))
	for command, want := range map[string]struct {
		code    int
		message string
	}{
		binary: {cli.ExitNoExec, "another system or processor"},
		s.writeExecutable("strange", "#!/no/such thing\n"):         {cli.ExitNotFound, `"/no/such thing"`},
		s.writeExecutable("windows", "#!/bin/sh\r\ntrue\r\n"):      {cli.ExitNotFound, "carriage return"},
		s.writeExecutable("env", "#!/usr/bin/env no-such-thing\n"): {cli.ExitNotFound, `env no-such-thing" was not found`},
		s.Dir: {cli.ExitNoExec, "directory"},
	} {
		if _, stderr := s.want(want.code, "run", "k", "--and", "other", "--try", "--at-least", "1h", "--", command); !strings.Contains(stderr, want.message) {
			t.Errorf("%s: got %q, want %q", command, stderr, want.message)
		}
	}
	s.match(0, "query k other", "k free\nother free")
	// A script that has started may have done its work before it failed.
	s.want(cli.ExitNotFound, "run", "k", "--at-least", "1h", "--", s.writeExecutable("late", "#!/usr/bin/env sh\nexit 127\n"))
	s.match(0, "query k", "k held .*")
}

// inShell returns a command that runs script in the named shell.
func (s *shell) inShell(name, script string) *exec.Cmd {
	s.t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		s.t.Skip(err)
	}
	cmd := s.caddylock()
	cmd.Path, cmd.Args = path, []string{name, "-c", script}
	return cmd
}

// Users copy this example, and not every shell runs an EXIT trap after a signal.
func TestProcessAcquireExampleReleasesAfterSignal(t *testing.T) {
	t.Parallel()
	acquire, _, err := commands.NewProgram(cli.NewSystem("caddylock"), "").Find([]string{"acquire"})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"dash", "bash"} {
		for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
			t.Run(name+" "+sig.String(), func(t *testing.T) {
				s := newShell(t)
				s.serve()
				example := strings.ReplaceAll(acquire.Example, "caddylock", `$caddylock`)
				script := s.inShell(name, example+"\necho begun >out; while :; do sleep 0.05; done")
				if err := script.Start(); err != nil {
					t.Fatal(err)
				}
				poll.Until(t, "the script works", func() bool { return s.read("out") != "" })
				if s.isFree("deploy/prod") {
					t.Fatal("the script works without its lock")
				}
				_ = script.Process.Signal(sig)
				s.wantExit(script, 1)
				if !s.isFree("deploy/prod") {
					t.Error("the lock is still held")
				}
			})
		}
	}
}
