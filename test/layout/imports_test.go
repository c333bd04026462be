package layout

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/sources"
)

const (
	module     = "github.com/caddylock/caddylock"
	repository = "../.."
)

// server has everything that a node may depend on. Caddy is not part of it.
var server = []string{
	"internal", "lockcore", "replication", "go.uber.org/zap", "go.uber.org/multierr", "golang.org/x/sys", "golang.org/x/text", "golang.org/x/time/rate", "go.etcd.io/raft/v3", "google.golang.org/protobuf",
}

// dependencies lists the trees that a package may depend on, even indirectly, besides the standard
// library. It keeps the state machines pure and the client small.
var dependencies = map[string][]string{
	"lockcore":                     nil,
	"lockcore/wire":                nil,
	"lockcore/wire/input":          {"golang.org/x/text"},
	"client":                       {"client/internal", "internal/doubtwait", "internal/jobs", "internal/neterr", "lockcore/wire", "golang.org/x/text"},
	"client/election":              {"client", "internal/campaign", "internal/doubtwait", "internal/jobs", "internal/neterr", "lockcore/wire", "golang.org/x/text"},
	"client/locktest":              append([]string{"client"}, server...),
	"client/fence":                 nil,
	"replication":                  server,
	"replication/internal/sim":     append([]string{"test/memdisk", "test/memstorage"}, server...),
	"replication/access":           nil,
	"internal/adminapi":            nil,
	"internal/health":              {"internal/adminapi", "internal/jobstate", "lockcore/wire"},
	"internal/jobstate":            {"internal/adminapi", "lockcore/wire"},
	"internal/neterr":              nil,
	"internal/arrivals":            nil,
	"replication/journal":          {"golang.org/x/sys"},
	"replication/revocation":       nil,
	"replication/internal/service": {"lockcore"},
	"replication/internal/oplog":   {"lockcore"},
	"replication/internal/copies":  {"lockcore", "replication/internal/oplog"},
	"replication/role":             {"lockcore", "replication/internal/oplog"},
	"internal/eventloop":           {"golang.org/x/sys"},
	"internal/peer": {
		"lockcore/wire", "internal/arrivals", "internal/eventloop", "internal/logline", "internal/neterr",
		"go.uber.org/zap", "go.uber.org/multierr", "golang.org/x/sys",
	},
	"client/cmd/caddylock": {
		"client", "lockcore/wire", "internal/adminapi", "internal/campaign", "internal/doubtwait", "internal/health", "internal/jobs", "internal/jobstate", "internal/keypattern", "internal/load", "internal/localzone", "internal/eventloop",
		"github.com/spf13", "github.com/inconshreveable/mousetrap", "golang.org/x/sys", "golang.org/x/term",
		"github.com/mattn/go-runewidth", "github.com/clipperhouse/uax29", "internal/durations", "internal/neterr", "internal/notetext", "internal/typo", "internal/version", "golang.org/x/text",
		"packaging", "golang.org/x/crypto/bcrypt", "golang.org/x/crypto/blowfish", "golang.org/x/net/idna",
	},
	"caddymodule/api":            append([]string{"internal/adminapi"}, server...),
	"caddymodule/internal/claim": {"github.com/gofrs/flock", "golang.org/x/sys"},
	"internal/load":              {"client", "internal/doubtwait", "internal/jobs", "internal/neterr", "lockcore/wire", "internal/eventloop", "golang.org/x/sys", "golang.org/x/text"},
}

func TestPackagesHaveOnlyAllowedDependencies(t *testing.T) {
	t.Parallel()
	// The sources are read by "go list", which Go's test cache does not see.
	sources.DependOn(t, repository)
	listed := make(map[string]goPackage)
	for _, p := range listPackages(t, "-deps", "./...") {
		listed[p.ImportPath] = p
	}

	for name, allowed := range dependencies {
		p, exists := listed[module+"/"+name]
		if !exists {
			t.Errorf("there is no package %s", name)
		}
		for _, path := range p.Deps {
			if dep, ok := listed[path]; ok && !slices.ContainsFunc(allowed, dep.isUnder) {
				t.Errorf("%s depends on %s, want only %q and the standard library", name, dep.name(), allowed)
			}
		}
	}
}

func TestClientDoesNotDependOnCaddymodule(t *testing.T) {
	t.Parallel()
	for _, dep := range listPackages(t, "-deps", "./client/...") {
		if dep.isUnder("caddymodule") {
			t.Errorf("a package of client depends on %s", dep.name())
		}
	}
}

func TestOnlyTheCommandEmbedsTheTimeZones(t *testing.T) {
	t.Parallel()
	for _, p := range listPackages(t, "./client", "./client/election", "./client/fence", "./client/locktest", "./client/cmd/commands") {
		if got, want := slices.Contains(p.Deps, "time/tzdata"), p.isUnder("client/cmd"); got != want {
			t.Errorf("%s embeds the time zones: got %t, want %t", p.name(), got, want)
		}
	}
}

func TestPluginContainsNoTestTools(t *testing.T) {
	t.Parallel()
	for _, dep := range listPackages(t, "-deps", ".") {
		if slices.ContainsFunc([]string{"test", "client/locktest", "replication/internal/sim", "test/mutants"}, dep.isUnder) {
			t.Errorf("the plugin depends on %s", dep.name())
		}
	}
}

// The three rules keep the engines beside each other, behind package engine:
//
//  1. An engine imports nothing of the other.
//  2. No other part of the node, such as session, shards or store, imports either.
//  3. Only the facade imports both.
func TestOnlyTheFacadeImportsTheEngines(t *testing.T) {
	t.Parallel()
	node := listPackages(t, "-deps", "./replication")
	for _, engine := range []string{"replication/internal/priority", "replication/internal/quorum"} {
		inEngine := func(path string) bool { return goPackage{ImportPath: path}.isUnder(engine) }
		var names []string
		for _, p := range node {
			if !inEngine(p.ImportPath) && slices.ContainsFunc(p.Deps, inEngine) {
				names = append(names, p.name())
			}
		}
		if !slices.Equal(names, []string{"replication"}) {
			t.Errorf("%q depend on %s, want only the facade", names, engine)
		}
	}
}

// goPackage is an entry in the output of go list.
type goPackage struct {
	ImportPath string
	Standard   bool
	Deps       []string
}

func (p goPackage) name() string             { return strings.TrimPrefix(p.ImportPath, module+"/") }
func (p goPackage) isUnder(tree string) bool { return strings.HasPrefix(p.name()+"/", tree+"/") }

// listPackages runs go list and leaves out the standard library.
func listPackages(t *testing.T, args ...string) (packages []goPackage) {
	t.Helper()
	list := exec.Command("go", append([]string{"list", "-json=ImportPath,Standard,Deps"}, args...)...)
	list.Dir = repository
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list %q: %v", args, err)
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			t.Fatal(err)
		}
		if !p.Standard {
			packages = append(packages, p)
		}
	}
	return packages
}
