package caddymodule

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
)

// auditSnippet is the configuration in the manual, with logs in a folder.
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

// auditLine is what programs read of a line.
type auditLine struct {
	Event, Logger, Key, Identity, Node, Number string
	Client                                     string `json:"client_addr"`
}

func auditLines(t *testing.T, file string) (lines []auditLine) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for text := range strings.Lines(string(text)) {
		var line auditLine
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		lines = append(lines, line)
	}
	return lines
}

func TestTheAuditTrailHasAFileOfItsOwn(t *testing.T) {
	logs, addr := t.TempDir(), clustertest.FreeAddr(t)
	usual, trail := filepath.Join(logs, "usual.log"), filepath.Join(logs, "lock-audit.log")
	config := strings.Replace(auditSnippet(t, logs), "\tlog {\n", "\tadmin off\n\tlog {\n\t\toutput file "+usual+"\n", 1)
	config = strings.Replace(config, "\tlock {\n", "\tlayer4 {\n\t\t"+addr+" {\n\t\t\troute {\n\t\t\t\tlock\n\t\t\t}\n\t\t}\n\t}\n\tlock {\n", 1)
	run(t, config)
	s := speak(t, addr)
	const pairs = 3000
	for i := range pairs {
		if i == pairs/2 { // a reload with another file for the trail, and the same for the rest
			mustLoad(t, strings.ReplaceAll(config, trail, trail+".2"))
		}
		key := fmt.Sprint("deploy/\u202e", i)
		s.release(key, s.acquire(key, "30"))
	}
	mustLoad(t, strings.ReplaceAll(config, "\t\taudit\n", ""))
	lines := append(auditLines(t, trail), auditLines(t, trail+".2")...)
	if len(lines) != 2*pairs+2 || lines[0].Event != "began" || lines[len(lines)-1].Event != "ended" {
		t.Fatalf("the trail has %d lines, want %d with a beginning and an end", len(lines), 2*pairs+2)
	}
	for i, line := range lines {
		if line.Number != fmt.Sprint(i+1) || line.Logger != "lock.audit" || line.Node == "" {
			t.Fatalf("line %d is %+v", i+1, line)
		}
	}
	if first := lines[1]; first.Event != "granted" || first.Key != `deploy/\u202e0` || first.Client == "" {
		t.Errorf("the first grant is %+v", first)
	}
	text, err := os.ReadFile(usual)
	if err != nil || strings.Contains(string(text), "lock.audit") || !strings.Contains(string(text), `"logger":"lock"`) {
		t.Errorf("the usual log is (%v)\n%s", err, text)
	}
}

// Programs match the events of the trail, too.
func TestTheEventsOfTheAuditTrailAreExplained(t *testing.T) {
	t.Parallel()
	code, err := os.ReadFile("../replication/auditline.go")
	if err != nil {
		t.Fatal(err)
	}
	manual, err := os.ReadFile("../docs/audit.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "\n## Audit trail\n")
	section, _, _ = strings.Cut(section, "\n## ")
	_, events, _ := strings.Cut(string(code), "\nconst (\n")
	events, _, _ = strings.Cut(events, "\n)\n")
	all := strings.Split(events, "\n")
	for _, line := range all {
		_, event, _ := strings.Cut(line, "= ")
		if !strings.Contains(section, "`"+strings.Trim(event, `"`)+"`") {
			t.Errorf("docs/audit.md does not explain the event %s of the audit trail", event)
		}
	}
	if len(all) < 10 {
		t.Errorf("only %d events were found", len(all))
	}
}
