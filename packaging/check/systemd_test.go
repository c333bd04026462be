package check

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestSystemdAcceptsUnit(t *testing.T) {
	t.Parallel()
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("systemd-analyze is not installed")
	}
	// systemd-analyze requires the program to exist.
	unit := filepath.Join(t.TempDir(), "caddylock.service")
	text := strings.ReplaceAll(read(t, "../caddylock.service"), "/usr/local/bin/caddy", analyze)
	if err := os.WriteFile(unit, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(analyze, "verify", "--man=no", unit).CombinedOutput(); err != nil || strings.Contains(string(out), "caddylock.service") {
		t.Errorf("%v\n%s", err, out)
	}
}
