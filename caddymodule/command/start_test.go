//go:build unix

package command

import (
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// file writes an executable file in the shell's folder, and returns how to name it there.
func (s *shell) file(name, text string) string {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o700); err != nil {
		s.t.Fatal(err)
	}
	return "./" + name
}

// As they do under cron, flock, env and nice.
func TestProcessScriptsThatNameNoInterpreterRun(t *testing.T) {
	s := newShell(t)
	s.serve()
	for name, text := range map[string]string{
		"plain": "echo ran $1\n", "blank line first": "\n#!/bin/sh\necho ran $1\n", "byte-order mark first": "\ufeff#!/bin/sh\necho ran $1\n",
		"data behind the code": "echo ran $1; exit\n\x00\x01",
	} {
		script := s.file(name, text)
		if out, _, code := s.lock("run", "k", "--", script, "well"); out != "ran well\n" || code != 0 {
			t.Errorf("%s: it prints %q and exits with %d", name, out, code)
		}
	}
	s.want(0, "run", "k", "--", s.file("empty", ""))
}

func TestProcessWhatCannotStartSaysWhy(t *testing.T) {
	s := newShell(t)
	s.serve()
	// The head of a program for MIPS.
	binary := s.file("binary", "\x7fELF\x02\x01\x01"+strings.Repeat("\x00", 9)+"\x02\x00\x08\x00"+strings.Repeat("\x00", 100))
	for command, want := range map[string]struct {
		code int
		says string
	}{
		binary:                                  {exitNoExec, "another system or processor"},
		s.file("strange", "#!/no/such thing\n"): {exitNotFound, `"/no/such thing"`},
		s.file("windows", "#!/bin/sh\r\ntrue\r\n"): {exitNotFound, "carriage return"},
		s.dir: {exitNoExec, "directory"},
	} {
		if _, says := s.want(want.code, "run", "k", "--", command); !strings.Contains(says, want.says) {
			t.Errorf("%s: it says %q", command, says)
		}
	}
	if !s.isFree("k") {
		t.Error("the lock is still held")
	}
}

// inShell runs a script of a shell in which $caddy is the command line.
func (s *shell) inShell(name, script string) *exec.Cmd {
	s.t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		s.t.Skip(err)
	}
	cmd := s.caddy()
	cmd.Env = append(cmd.Env, "caddy="+cmd.Path)
	cmd.Path, cmd.Args = path, []string{name, "-c", script}
	return cmd
}

// The example is what people copy. Not every shell runs an EXIT trap after a signal.
func TestProcessTheExampleOfAcquireReleasesAfterASignal(t *testing.T) {
	for _, name := range []string{"dash", "bash"} {
		for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
			t.Run(name+" "+sig.String(), func(t *testing.T) {
				if signal.Ignored(sig) {
					t.Skip("the tests were started to ignore it, and then no shell can trap it")
				}
				s := newShell(t)
				s.serve()
				example := strings.ReplaceAll(acquireExample, "caddy lock", `"$caddy" lock`)
				script := s.inShell(name, example+"\necho begun >out; while :; do sleep 0.05; done")
				if err := script.Start(); err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = script.Process.Kill() })
				s.eventually("the script works", func() bool { return s.read("out") != "" })
				if s.isFree("deploy/prod") {
					t.Fatal("the script works without its lock")
				}
				_ = script.Process.Signal(sig)
				s.wantEnd(script, 1)
				if !s.isFree("deploy/prod") {
					t.Error("the lock is still held")
				}
			})
		}
	}
}

// Both have the example of acquire.
func TestDocsReleaseAfterASignalToo(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"../../docs/command-line.md", "../../README.md"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Count(string(text), `"$token"' EXIT`) != strings.Count(string(text), "trap 'exit 1' INT TERM HUP") {
			t.Errorf("%s has an EXIT trap that does not run after a signal in every shell", file)
		}
	}
}
