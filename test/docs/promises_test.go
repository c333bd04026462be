package docs

import (
	"regexp"
	"strings"
	"testing"
)

// testLink matches a link to a test or a story. Package mutants checks that the test exists.
var testLink = regexp.MustCompile(`\[(Test|Fuzz)[A-Z]\w*\]\([^)]+_test\.go\)|/stories/[^)/]+\.txt\)`)

func TestEachPromiseNamesATest(t *testing.T) {
	t.Parallel()
	const promises = "test/promises.md"
	claims := 0
	for line := range strings.Lines(readFile(t, repository, promises)) {
		claim, tests, isRow := strings.Cut(strings.TrimPrefix(line, "| "), " | ")
		if !isRow || claim == "claim" {
			continue
		}
		claims++
		if !testLink.MatchString(tests) {
			t.Errorf("%s names no test for %q", promises, claim)
		}
	}
	if claims == 0 {
		t.Errorf("found no claims in %s", promises)
	}
}
