package election_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Every snippet in the manual is copied from an example that other tests run.
func TestManualSnippetsComeFromExamples(t *testing.T) {
	t.Parallel()
	read := func(path string) string {
		text, err := os.ReadFile(path)
		want(t, err, nil)
		return strings.ReplaceAll(string(text), "\t", "")
	}
	examples := read("example_test.go")
	snippets := regexp.MustCompile("(?s)```go(\n.*?)```").FindAllStringSubmatch(read("../../docs/use/election.md"), -1)
	if len(snippets) == 0 {
		t.Fatal("found no snippets in the manual")
	}
	for _, snippet := range snippets {
		if !strings.Contains(examples, snippet[1]) {
			t.Errorf("no example contains this snippet:%s", snippet[1])
		}
	}
}
