//go:build unix

package caddytest

import (
	"errors"
	"os/exec"
	"strings"
	"testing"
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
