//go:build unix

package scripts

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/caddylock/caddylock/test/executable"
)

// install writes a script, and creates its directory.
func install(t *testing.T, path, script string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := executable.Write(path, script); err != nil {
		t.Fatal(err)
	}
}

// source returns a file of the repository. Reading it also makes Go's test cache depend on it.
func source(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
