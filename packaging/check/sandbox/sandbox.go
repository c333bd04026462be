// Package sandbox has the scripts that give a test a Kubernetes, a podman or a Wine of its own, and
// the helpers of such tests.
package sandbox

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// Patience bounds every wait. Only a failing test reaches it.
const Patience = 10 * time.Minute

// Require skips the test unless it runs under the script of that name, so that it never touches the
// user's own cluster or containers.
func Require(t *testing.T, script string) {
	t.Helper()
	if os.Getenv("CADDYLOCK_SANDBOX") != script {
		t.Skipf("this test runs only under sandbox/%s.sh; see .ci/platforms.sh", script)
	}
}

// Output runs a command and returns its trimmed standard output. An error includes all its output.
func Output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// Run is like [Output] for a command that must succeed.
func Run(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := Output(cmd)
	Must(t, err)
	return out
}

// Must ends the test if err is not nil.
func Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Await repeats check until it returns nil. It checks once a second, because most checks start a
// large program.
func Await(t *testing.T, check func() error) {
	t.Helper()
	pace := time.Tick(time.Second)
	Must(t, poll.Within(context.Background(), Patience, func() error {
		err := check()
		if err != nil {
			<-pace
		}
		return err
	}))
}

// AwaitOutput repeats a command until it succeeds and prints the text.
func AwaitOutput(t *testing.T, text string, cmd *exec.Cmd) {
	t.Helper()
	Await(t, func() error {
		out, err := Output(&exec.Cmd{Path: cmd.Path, Args: cmd.Args, Env: cmd.Env, Dir: cmd.Dir})
		if err == nil && !strings.Contains(out, text) {
			return fmt.Errorf("%s: got %q, want %q in it", cmd, out, text)
		}
		return err
	})
}

// WantPage checks that the page at url contains the text.
func WantPage(t *testing.T, url, text string) {
	t.Helper()
	client := http.Client{Timeout: Patience}
	response, err := client.Get(url)
	Must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	Must(t, err)
	if response.StatusCode != http.StatusOK || !strings.Contains(string(body), text) {
		t.Errorf("%s: got %s and %.500q, want %q in it", url, response.Status, body, text)
	}
}
