//go:build unix

package caddytest

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

func TestAwaitReportsAnEarlyExitWithItsLastLine(t *testing.T) {
	t.Parallel()
	p, err := Start(exec.Command("sh", "-c", "echo starting; echo no such port >&2; exit 3"), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	notYet := errors.New("not yet")
	err = p.Await(t.Context(), Timeout, func() error { return notYet })
	if !errors.Is(err, notYet) || !strings.Contains(err.Error(), "exit status 3: no such port") {
		t.Errorf("got %v, want the exit status, the last line and the check's error", err)
	}
}

// childVariable is set in a test binary that a test of this package has started.
const childVariable = "CADDYLOCK_CADDYTEST_CHILD"

// rerun runs the calling test in a child process. It returns when no process has the output open.
func rerun(t *testing.T) string {
	t.Helper()
	output, input, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()

	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = []string{childVariable + "=1", "PATH=" + os.Getenv("PATH"), "TMPDIR=" + t.TempDir()}
	cmd.Stdout, cmd.Stderr = input, input
	_ = cmd.Run() // The child fails on purpose.
	input.Close()

	_ = output.SetReadDeadline(time.Now().Add(Timeout))
	text, err := io.ReadAll(output)
	if err != nil {
		t.Fatalf("a process has outlived the test binary: %v", err)
	}
	return string(text)
}

func TestProcessEndsWithATestBinaryThatRunsNoCleanups(t *testing.T) {
	if os.Getenv(childVariable) != "" {
		server := exec.Command("sleep", "120")
		server.Stdout = os.Stdout
		_, err := Start(server, t.TempDir())
		fmt.Println("started:", err)
		os.Exit(1)
	}
	if got := rerun(t); !strings.Contains(got, "started: <nil>") {
		t.Errorf("got %q, want a started process", got)
	}
}

func TestOnlyTheLogOfAFailedTestIsShown(t *testing.T) {
	if os.Getenv(childVariable) != "" {
		for _, name := range []string{"earlier", "failed", "later"} {
			t.Run(name, func(t *testing.T) {
				ShowLogOnFailure(t)
				fmt.Fprintln(os.Stderr, "logged by", name)
				if name == "failed" {
					t.Fail()
				}
			})
		}
		return
	}
	if got := rerun(t); strings.Count(got, "logged by") != 1 || !strings.Contains(got, "logged by failed") {
		t.Errorf("got %q, want only the log of the failed test", got)
	}
}
