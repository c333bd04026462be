package caddymodule

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/platform"
	"github.com/caddylock/caddylock/test/ports"
)

// auditSnippet returns the documented audit configuration, with its log files in the directory
// logs.
func auditSnippet(t *testing.T, logs string) string {
	t.Helper()
	for _, s := range snippets(t) {
		if strings.Contains(s.text, "include lock.audit") {
			return strings.ReplaceAll(s.text, "/var/log/caddy", logs)
		}
	}
	t.Fatal("there is no snippet about the audit trail")
	return ""
}

// auditLine holds the fields that the test checks.
type auditLine struct {
	Event, Logger, Key, Identity, Node, Number string
	Client                                     string `json:"client_addr"`
}

func auditLines(t *testing.T, file string) (lines []auditLine) {
	t.Helper()
	text, err := os.ReadFile(file)
	must(t, err)
	for text := range strings.Lines(string(text)) {
		var line auditLine
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		lines = append(lines, line)
	}
	return lines
}

func TestAuditTrailUsesSeparateFile(t *testing.T) {
	logs, addr := platform.LogDir(t), ports.Free(t)
	mainLog, trail := filepath.Join(logs, "usual.log"), filepath.Join(logs, "lock-audit.log")
	config := strings.Replace(auditSnippet(t, logs), "\tlog {\n", "\tadmin off\n\tlog {\n\t\toutput file "+mainLog+"\n", 1)
	config = strings.Replace(config, "\tlock {\n", "\tlayer4 {\n\t\t"+addr+" {\n\t\t\troute {\n\t\t\t\tlock\n\t\t\t}\n\t\t}\n\t}\n\tlock {\n", 1)
	run(t, config)
	s := nodetest.Dial(t, addr)
	const pairs = 3000
	for i := range pairs {
		if i == pairs/2 { // Change only the audit file.
			mustLoad(t, strings.ReplaceAll(config, "lock-audit.log", "lock-audit.log.2"))
		}
		key := fmt.Sprint("deploy/\u202e", i)
		s.Release(s.Acquire("30", key), key)
	}
	mustLoad(t, strings.ReplaceAll(config, "\t\taudit\n", ""))
	lines := append(auditLines(t, trail), auditLines(t, trail+".2")...)
	if len(lines) != 2*pairs+2 || lines[0].Event != "began" || lines[len(lines)-1].Event != "ended" {
		t.Fatalf("the trail has %d lines, want %d with a beginning and an end", len(lines), 2*pairs+2)
	}
	for i, line := range lines {
		if line.Number != fmt.Sprint(i+1) || line.Logger != "lock.audit" || line.Node == "" {
			t.Fatalf("line %d: got %+v, want that number, the logger lock.audit and a node", i+1, line)
		}
	}
	if first := lines[1]; first.Event != "granted" || first.Key != `deploy/\u202e0` || first.Client == "" {
		t.Errorf("second line: got %+v, want a grant with an escaped key and a client", first)
	}
	text, err := os.ReadFile(mainLog)
	if err != nil || strings.Contains(string(text), "lock.audit") || !strings.Contains(string(text), `"logger":"lock"`) {
		t.Errorf("want lock lines but no audit lines in the main log, got (%v)\n%s", err, text)
	}
}

func TestAuditWithoutALogIsReportedAndStillStarts(t *testing.T) {
	const trail = "log trail {\ninclude lock.audit\noutput file TRAIL\n"
	for name, c := range map[string]struct {
		main, other, option string
		reports             int
	}{
		"the main log takes it":          {"", "", "audit", 0},
		"its own log takes it":           {"level WARN\nexclude lock.audit", trail + "}", "audit", 0},
		"its own log has a lower level":  {"level ERROR", trail + "level DEBUG\n}", "audit", 0},
		"audit is off":                   {"level WARN", "", "", 0},
		"the main log has WARN":          {"level WARN", "", "audit", 1},
		"the main log has ERROR":         {"level ERROR", "", "audit", 1},
		"the main log excludes it":       {"exclude lock.audit", "", "audit", 1},
		"its own log has WARN":           {"exclude lock.audit", trail + "level WARN\n}", "audit", 1},
		"its own log discards its lines": {"exclude lock.audit", "log trail {\ninclude lock.audit\noutput discard\n}", "audit", 1},
		"its own log misspells its name": {"exclude lock.audit", "log trail {\ninclude lock.audits\noutput file TRAIL\n}", "audit", 1},
	} {
		t.Run(name, func(t *testing.T) {
			logs, addr := platform.LogDir(t), ports.Free(t)
			mainLog := filepath.Join(logs, "main.log")
			other := strings.ReplaceAll(c.other, "TRAIL", filepath.Join(logs, "trail.log"))
			run(t, fmt.Sprintf("{\nadmin off\nlog {\noutput file %s\n%s\n}\n%s\nlock {\n%s\n}\nlayer4 {\n%s {\nroute {\nlock\n}\n}\n}\n}\n",
				mainLog, c.main, other, c.option, addr))
			nodetest.Dial(t, addr).Acquire("30", "k")

			text, err := os.ReadFile(mainLog)
			if !errors.Is(err, fs.ErrNotExist) { // Caddy may create the file only for its first line.
				must(t, err)
			}
			if got := strings.Count(string(text), "audit-unlogged"); got != c.reports {
				t.Errorf("got %d reports, want %d:\n%s", got, c.reports, text)
			}
		})
	}
}
