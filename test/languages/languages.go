// Package languages runs the checks of the Python, TypeScript and Java clients from Go's tests. Each
// client has a script, client/LANGUAGE/check.sh, that takes the name of a step.
package languages

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/caddylock/caddylock/test/platform"
	"github.com/caddylock/caddylock/test/sources"
)

// All names the clients' directories.
var All = []string{"python", "typescript", "java"}

// Check runs a step of the client in dir, and returns its standard output. If the language's tools
// are missing, it skips the test and names them.
func Check(t testing.TB, dir, step string) string {
	t.Helper()
	platform.SkipOnWindows(t, "runs check.sh, which prints and expects Unix paths")
	sources.DependOn(t, dir)
	script := filepath.Join(dir, "check.sh")
	if reason, err := exec.Command("sh", script, "tools").CombinedOutput(); err != nil {
		leaveOut(t, fmt.Sprintf("%s (%v)", bytes.TrimSpace(reason), err))
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "sh", script, step)
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", script, step, err, stdout, &stderr)
	}
	return string(stdout)
}

func leaveOut(t testing.TB, reason string) {
	t.Helper()
	preventCaching()
	// Without -v, "go test ./..." hides all output of a package that passes.
	if terminal, err := os.OpenFile("/dev/tty", os.O_WRONLY, 0); err == nil {
		_, _ = fmt.Fprintf(terminal, "left out %s: %s\n", t.Name(), reason)
		_ = terminal.Close()
	}
	t.Skip(reason)
}

// preventCaching keeps a skip out of Go's test cache, which would not notice newly installed tools.
// Go caches no result of a test that has just written a file in the module.
func preventCaching() { _ = os.WriteFile(".skipped", nil, 0o600) }
