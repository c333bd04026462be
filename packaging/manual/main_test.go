package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMainPageListsCommandsVariablesAndExitCodes(t *testing.T) {
	dir := t.TempDir()
	if err := write(dir); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(dir, "caddylock.1"))
	if err != nil {
		t.Fatal(err)
	}
	for _, term := range []string{"run", "history", "LOCK_ADDR", "LOCK_STATUS_URL", "LOCK_KEYS", "79"} {
		if !strings.Contains(string(page), ".TP\n\\fB"+term+`\fP`) {
			t.Errorf("the page has no entry for %s", term)
		}
	}
}
