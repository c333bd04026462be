package version

import (
	"flag"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/sources"
)

var update = flag.Bool("update", false, "write Number into the manifests")

const mavenVersion = `<artifactId>caddylock[a-z-]*</artifactId>\s*<version>`

// copies lists where package managers and their users need the number as a literal: a pattern of
// file names, and the text before the number.
var copies = []struct{ files, before string }{
	{"__init__.py", `__version__ = "`},
	{"package.json", `"name": "caddylock",\s*"version": "`},
	{"package-lock.json", `"name": "caddylock",\s*"version": "`},
	{"pom.xml", mavenVersion},
	{"Chart.yaml", `\nversion: `},
	{"Chart.yaml", `\nappVersion: `},
	{"*.md", mavenVersion},
	{"*.md", `target/caddylock-client-`},
	{"README.md", `npm install \./caddylock-`},
	{"tutorial.md", `, version v`},
	// A bare * would also match the previous package. apt takes the last file, and 0.9 sorts after 0.10.
	{"upgrading.md", `apt install \./caddylock_`},
}

func TestManifestsHaveTheNumber(t *testing.T) {
	t.Chdir("../..")
	for _, c := range copies {
		literal := regexp.MustCompile(`(` + c.before + `)\d+\.\d+\.\d+`)
		found := 0
		err := sources.Walk(os.DirFS("."), func(name string) error {
			if matches, _ := path.Match(c.files, path.Base(name)); matches && !strings.Contains(name, "/testdata/") {
				found += checkCopies(t, name, literal)
			}
			return nil
		})
		if err != nil || found == 0 {
			t.Errorf("found %d matches of %s in the files %s; error: %v", found, literal, c.files, err)
		}
	}
}

// checkCopies checks or updates the numbers in a file, and returns how many there are.
func checkCopies(t *testing.T, name string, literal *regexp.Regexp) int {
	t.Helper()
	got, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	want := literal.ReplaceAll(got, []byte("${1}"+Number))
	switch {
	case string(got) == string(want):
	case *update:
		if err := os.WriteFile(name, want, 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s has another version than %s; run: go generate ./internal/version", name, Number)
	}
	return len(literal.FindAll(got, -1))
}
