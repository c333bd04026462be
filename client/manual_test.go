package client_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Every Go snippet in the manual is copied from an example, so the compiler checks it.
func TestManualSnippetsComeFromExamples(t *testing.T) {
	t.Parallel()
	readUnindented := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return strings.ReplaceAll(string(text), "\t", "")
	}
	examples := readUnindented("example_kinds_test.go") + readUnindented("example_test.go") + readUnindented("fence/example_test.go")
	examples += readUnindented("../docs/examples/testing/go/report_test.go")
	examples += readUnindented("../test/recipes/gocron_test.go") + readUnindented("../test/recipes/errgroup_test.go")
	examples += readUnindented("../test/fencing/pgx_test.go")
	manual := readUnindented("../docs/use/go-client.md") + readUnindented("../docs/use/fencing.md") + readUnindented("../README.md")
	manual += readUnindented("../docs/use/testing.md") + readUnindented("../docs/use/blocks.md")
	snippets := regexp.MustCompile("(?s)```go(\n.*?)```").FindAllStringSubmatch(manual, -1)
	if len(snippets) == 0 {
		t.Fatal("found no Go snippets in the manual")
	}
	for _, snippet := range snippets {
		if !strings.Contains(examples, snippet[1]) {
			t.Errorf("no example contains this snippet:%s", snippet[1])
		}
	}
}
