package docs

import (
	"regexp"
	"strings"
	"testing"
)

// The tests of each client run its example.
func TestSpreadGuidePrintsTheExampleOfEachLanguage(t *testing.T) {
	t.Parallel()
	examples := map[string]string{
		"go":     "client/election/example_spread_test.go",
		"python": "client/python/examples/outbox.py client/python/examples/outbox_asyncio.py",
		"js":     "client/typescript/examples/spread/outbox.js",
		"java":   "client/java/spring-boot-example/src/main/java/io/github/caddylock/example/Outbox.java",
	}
	oneIndent := map[string]string{"go": "\n\t", "java": "\n  "}

	page := readFile(t, repository, "docs/use/spread.md")
	for language, path := range examples {
		var source string
		for file := range strings.FieldsSeq(path) {
			source += "\n" + readFile(t, repository, file)
		}
		if indent, inner := oneIndent[language]; inner {
			source = strings.ReplaceAll(source, indent, "\n")
		}

		snippets := regexp.MustCompile("(?s)```"+language+"(\n.*?)```").FindAllStringSubmatch(page, -1)
		if len(snippets) == 0 {
			t.Errorf("the guide has no snippet in %s", language)
		}
		for _, snippet := range snippets {
			if !strings.Contains(source, snippet[1]) {
				t.Errorf("%s does not contain this snippet:%s", path, snippet[1])
			}
		}
	}
}
