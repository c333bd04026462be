package layout

import (
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/sources"
)

var (
	// seesVariables matches the imports with which a test runs a client or Caddy.
	seesVariables = regexp.MustCompile(`caddylock/(client|client/locktest|client/cmd/cli|test/(caddytest|clustertest|languages))"`)
	isolates      = regexp.MustCompile(`environ\.Isolate\(|leaks\.(Main|Run)\(`)
)

func TestPackagesThatRunClientsOrCaddyIsolateTheirEnvironment(t *testing.T) {
	t.Parallel()
	tests := make(map[string]string)
	err := sources.Walk(os.DirFS(repository), func(file string) error {
		if strings.HasSuffix(file, "_test.go") && !strings.Contains(file, "/testdata/") {
			tests[path.Dir(file)] += readText(t, repository, file)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for dir, text := range tests {
		if seesVariables.MatchString(text) && !isolates.MatchString(text) {
			t.Errorf("the tests of %s see the user's LOCK_ variables; call environ.Isolate or leaks.Main in TestMain", dir)
		}
	}
}
