package docs

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// testLink matches a link to a test or a story. Package mutants checks that the test exists.
var testLink = regexp.MustCompile(`\[(Test|Fuzz)[A-Z]\w*\]\([^)]+_test\.go\)|/stories/[^)/]+\.txt\)`)

// Rewording a security claim fails this test, as a reminder to review the claim's tests.
func TestPromisesAreQuotedAndTested(t *testing.T) {
	t.Parallel()
	const promises = "test/promises.md"
	var page, content string
	claims := 0
	for line := range strings.Lines(readFile(t, repository, promises)) {
		if targets := linkTargets(line); strings.HasPrefix(line, "## ") && len(targets) == 1 {
			page = path.Join("test", targets[0])
			content = plainText(readFile(t, repository, page))
		}
		claim, tests, isRow := strings.Cut(strings.TrimPrefix(line, "| "), " | ")
		if !isRow || claim == "claim" {
			continue
		}
		claims++
		if !strings.Contains(content, plainText(claim)) {
			t.Errorf("%s no longer says %q; review its tests and update %s", page, claim, promises)
		}
		if !testLink.MatchString(tests) {
			t.Errorf("%s names no test for %q", promises, claim)
		}
	}
	if claims == 0 {
		t.Errorf("found no claims in %s", promises)
	}
}
