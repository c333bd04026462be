package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/sources"
)

func TestDecisionsNameTestsThatExist(t *testing.T) {
	t.Parallel()
	missing := regexp.MustCompile(`\bTest[A-Z]\w+`).FindAllString(readFile(t, repository, "docs/internals/decisions.md"), -1)
	if len(missing) == 0 {
		t.Fatal("the page names no test")
	}

	must(t, sources.Walk(repository, func(name string) error {
		if strings.HasSuffix(name, "_test.go") {
			source := readFile(t, repository, name)
			missing = slices.DeleteFunc(missing, func(test string) bool { return strings.Contains(source, "\nfunc "+test+"(") })
		}
		return nil
	}))
	if len(missing) > 0 {
		t.Errorf("the page names %q, which no file has", missing)
	}
}
