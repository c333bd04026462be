package caddylock

import (
	"os/exec"
	"strings"
	"testing"
)

const module = "github.com/caddylock/caddylock"

// allowed says what each package may depend on outside the standard library,
// directly or not. "" stands for everything.
var allowed = map[string][]string{
	"/lockcore/wire":          nil,
	"/lockcore/wire/input":    nil,
	"/lockcore":               nil,
	"/replication/oplog":     {module + "/lockcore"},
	"/replication/role":       {module + "/lockcore", module + "/replication/oplog"},
	"/replication/access":     nil,
	"/replication/arrivals":   nil,
	"/replication/revocation": nil,
	"/replication/prompt":     nil,
	"/replication/eventloop":  {"golang.org/x/sys"},
	"/replication/peer": {
		module + "/replication/prompt", module + "/replication/eventloop", module + "/replication/logline",
		module + "/lockcore/wire", "go.uber.org/zap", "go.uber.org/multierr", "golang.org/x/sys",
	},
	"/replication": {
		module + "/lockcore", module + "/replication", "go.uber.org/zap", "go.uber.org/multierr", "golang.org/x/sys",
	},
	"/replication/sim": {
		module + "/lockcore", module + "/replication", "go.uber.org/zap", "go.uber.org/multierr", "golang.org/x/sys",
	},
	"/client":           {module + "/lockcore/wire"},
	"/client/fence":     nil,
	"/caddymodule/load": {module + "/lockcore/wire", module + "/replication/eventloop", "golang.org/x/sys"},
	"/caddymodule/api": {
		module + "/lockcore", module + "/replication", "go.uber.org/zap", "go.uber.org/multierr", "golang.org/x/sys",
	},
	"/caddymodule/claim":      {"github.com/gofrs/flock", "golang.org/x/sys"},
	"/caddymodule":            {""},
	"/caddymodule/command":    {""},
	"/caddymodule/statuspage": {""},
}

// The layers are what keeps the lock table testable in virtual time and the
// client free of Caddy, so they are checked and not only described.
func TestPackagesImportOnlyWhatTheirLayerMay(t *testing.T) {
	t.Parallel()
	for pkg, may := range allowed {
		for _, dep := range dependencies(t, module+pkg) {
			if !mayImport(dep, module+pkg, may) {
				t.Errorf("%s depends on %s; it may depend on %q and the standard library", module+pkg, dep, may)
			}
		}
	}
}

func mayImport(dep, pkg string, may []string) bool {
	if dep == pkg {
		return true
	}
	for _, prefix := range may {
		if prefix == "" || dep == prefix || strings.HasPrefix(dep, prefix+"/") {
			return true
		}
	}
	return false
}

// dependencies lists what a package is built from, but for the standard library.
func dependencies(t *testing.T, pkg string) []string {
	t.Helper()
	out, err := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", pkg).CombinedOutput()
	if err != nil {
		t.Fatalf("go list -deps %s: %v\n%s", pkg, err, out)
	}
	return strings.Fields(string(out))
}
