package check

import (
	"os"
	"strings"
	"testing"
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// With the default endpoint, localhost:2019, any local user could stop or reconfigure Caddy.
func TestLocalUsersCannotStopService(t *testing.T) {
	t.Parallel()
	if config := read(t, "../service.caddyfile"); !strings.Contains(config, "\n\tadmin unix//run/caddylock/admin.sock\n") {
		t.Errorf("the admin endpoint is not the service's own socket in\n%s", config)
	}
	unit := read(t, "../caddylock.service")
	wantLines(t, unit, "Restart=always", "RuntimeDirectory=caddylock", "RuntimeDirectoryMode=0755")
}

func wantLines(t *testing.T, unit string, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !strings.Contains(unit, "\n"+line+"\n") {
			t.Errorf("the unit has no line %s", line)
		}
	}
}

func TestServiceProtectsSecrets(t *testing.T) {
	t.Parallel()
	wantLines(t, read(t, "../caddylock.service"), "LimitCORE=0", "UMask=0077", "StateDirectoryMode=0700", "ProtectProc=invisible", "NoNewPrivileges=yes")
}

func TestServiceWritesOnlyItsOwnDirectories(t *testing.T) {
	t.Parallel()
	wantLines(t, read(t, "../caddylock.service"), "ProtectSystem=strict", "ProtectHome=yes", "PrivateTmp=yes", "StateDirectory=caddylock", "RuntimeDirectory=caddylock")
}

// Caddy calls chown when it begins a new log file.
func TestServiceMayRotateLogs(t *testing.T) {
	t.Parallel()
	unit := read(t, "../caddylock.service")
	if strings.LastIndex(unit, "\nSystemCallFilter=@chown\n") < strings.Index(unit, "\nSystemCallFilter=~@privileged\n") {
		t.Error("the unit forbids chown")
	}
}
