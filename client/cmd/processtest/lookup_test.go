//go:build unix

package processtest

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

func TestProcessUnusableCommandIsNotPublishedAsTheName(t *testing.T) {
	o := newOperator(t)
	o.writeExecutable("hunter2.sh", "#!/usr/bin/env no-such-thing\n")
	if err := os.WriteFile(o.Path("hunter2.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	for key, c := range map[string]struct {
		word       string
		code       int
		needsShell bool
	}{
		"variable":    {"PGPASSWORD=hunter2", cli.ExitNotFound, true},
		"quoted":      {"mysql -phunter2", cli.ExitNotFound, true},
		"url":         {"https://hooks.example.com/hunter2", cli.ExitNotFound, true},
		"long":        {"/bin/echo hunter2" + strings.Repeat(" more", 60), cli.ExitNoExec, true},
		"plain":       {"hunter2", cli.ExitNotFound, false},
		"forbidden":   {"./hunter2.txt", cli.ExitNoExec, false},
		"interpreter": {"./hunter2.sh", cli.ExitNotFound, false},
	} {
		run := o.caddylock("run", key, "--", c.word, "dump")
		run.Env = append(run.Env, "USER=alice")
		_, stderr := o.wantOf(c.code, run)
		wantParts(t, stderr, c.word)
		if advises := strings.Contains(stderr, `"env"`) && strings.Contains(stderr, `"sh -c"`); advises != c.needsShell {
			t.Errorf("%s: got %q, want advice about env and sh only for a shell's syntax", key, stderr)
		}
		if history := o.expectAdmin(0, "history "+key, "alice-caddylock@"); strings.Contains(history, "hunter2") {
			t.Errorf("%s: the history has the word:\n%s", key, history)
		}
	}

	o.want(cli.ExitNotFound, "run", "named", "--name", "backup", "--", "PGPASSWORD=hunter2")
	o.expectAdmin(0, "history named", "backup@")
}

func TestProcessBothRemediesForAVariableAsTheCommandWork(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.match(0, "run k -- env WORD=set printenv WORD", "set")
	if out, _ := s.want(0, "run", "k", "--", "sh", "-c", "WORD=set printenv WORD"); out != "set\n" {
		t.Errorf("got %q, want the variable's value", out)
	}
}

func TestProcessRunStartsTheProgramThatTheHolderHasLeft(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.wantOf(0, s.inShell("sh", "mkdir new old"))
	s.writeExecutable("old/job", "echo old >>out")
	// afterDeploy queues a job, lets the key's holder change the files, and checks the job's exit code.
	afterDeploy := func(deploy string, code int, flags ...string) {
		t.Helper()
		release := s.block()
		run := s.caddylock(slices.Concat([]string{"run", "k"}, flags, []string{"--", "job"})...)
		run.Env = append(run.Env, "PATH="+s.Path("new")+":"+s.Path("old"))
		if err := run.Start(); err != nil {
			t.Fatal(err)
		}
		s.awaitWaiter("k")
		s.wantOf(0, s.inShell("sh", deploy))
		release()
		s.wantExit(run, code)
	}

	afterDeploy("echo 'echo new >>out' >new/job; chmod +x new/job", 0)
	afterDeploy("rm new/job", 0)
	afterDeploy("rm old/job", cli.ExitNotFound, "--at-least", "1h")
	if got := s.read("out"); got != "new\nold\n" {
		t.Errorf("the jobs wrote %q, want the new program and then the old one", got)
	}
	s.match(0, "query k", "k free")
}

// In the queue, a typo would look like a healthy standby, or be skipped with the exit code 0.
func TestProcessMissingProgramFailsAtOnceWhileItsKeyIsHeld(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.match(cli.ExitNotFound, "run k -- ./job", ".*was not found")

	release := s.block()
	var advice string
	for _, demand := range []string{"k", "k --candidate", "k --max-queue 0 --quiet --conflict-exit-code 0", "--any gpu/{0..1} --take 2"} {
		run := s.start("run " + demand + " -- ./job")
		s.wantExit(run, cli.ExitNotFound)
		advice = regexp.MustCompile(`sh -c '.*'`).FindString(s.read("log"))
		if advice == "" {
			t.Fatalf("%s: got %q, want advice for a program that the holder rebuilds", demand, s.read("log"))
		}
	}

	waiter := s.enqueue("k", 1, "run k -- "+strings.Replace(advice, "PROGRAM", "./job", 1))
	s.writeExecutable("job", "exit 3")
	release()
	s.wantExit(waiter, 3)
}

func TestProcessRunFindsAProgramInARelativeFolderOfPATH(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.wantOf(0, s.inShell("sh", "mkdir -p node_modules/.bin .venv/bin ./-e"))
	const job = "$caddylock query k --who; exit 3\n"
	runWith := func(folder string, command ...string) string {
		t.Helper()
		run := s.caddylock(append([]string{"run", "k", "--"}, command...)...)
		run.Env = append(run.Env, "PATH="+folder+":"+os.Getenv("PATH"))
		out, _ := s.wantOf(3, run)
		return out
	}

	for _, c := range []struct{ folder, name, shebang string }{
		{"./node_modules/.bin", "lint", "#!/bin/sh\n"},
		{".venv/bin", "true", "#!/bin/sh\n"}, // It comes before the system's.
		{"", "here", "#!/bin/sh\n"},
		{".", "-x", "#!/bin/sh\n"}, // The shell must not take these three for its options.
		{".", "-v", ""},
		{"-e", "job", "#!/bin/sh\n"},
	} {
		s.writeExecutable(c.folder+"/"+c.name, c.shebang+job)
		runWith(c.folder, c.name)
	}
	wantParts(t, runWith(".", "sh", "-c", "here"), "name=here@")
}
