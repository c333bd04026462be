package system

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/packaging/check/sandbox"
)

// Windows lets only some users make symbolic links, and Wine lets none.
func TestInitGivesEachNodeTheSettingsWithOrWithoutLinks(t *testing.T) {
	s := newServer(t)
	report := s.run("caddylock", "init", "a.test", "b.test")
	s.run("caddylock", "add-node", "c.test")
	s.run("caddylock", "add-team", "billing")

	for _, node := range []string{"a.test", "b.test", "c.test"} {
		path := filepath.Join(s.dir, "cluster", "nodes", node, "cluster.caddyfile")
		settings, err := os.ReadFile(path)
		sandbox.Must(t, err)
		if !strings.Contains(string(settings), "client billing") {
			t.Errorf("%s lacks the new team:\n%s", path, settings)
		}

		info, err := os.Lstat(path)
		sandbox.Must(t, err)
		isCopy := info.Mode()&fs.ModeSymlink == 0
		if strings.Contains(report, "has a copy") != isCopy {
			t.Errorf("%s has the mode %s, but init said:\n%s", path, info.Mode(), report)
		}
	}
}
