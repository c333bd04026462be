package docs

import (
	"regexp"
	"strings"
	"testing"
)

const spreadPage = "docs/use/spread.md"

func TestSpreadGuideHasUnder1800Words(t *testing.T) {
	t.Parallel()
	if got := len(strings.Fields(readFile(t, repository, spreadPage))); got >= 1800 {
		t.Errorf("%s has %d words; move some to the reference or to an example", spreadPage, got)
	}
}

// The tests of each client run its example.
func TestSpreadGuidePrintsTheExampleOfEachLanguage(t *testing.T) {
	t.Parallel()
	const python = "client/python/examples/spread/"
	examples := map[string]string{
		"go":     "client/election/example_spread_test.go",
		"python": python + "relay.py " + python + "relay_asyncio.py " + python + "relay_progress.py",
		"js":     "client/typescript/examples/spread/relay.js",
		"java":   "client/java/spring-boot-example/src/main/java/io/github/caddylock/example/Relay.java",
	}

	page := readFile(t, repository, spreadPage)
	for language, path := range examples {
		var source string
		for file := range strings.FieldsSeq(path) {
			source += "\n" + readFile(t, repository, file)
		}
		if language == "java" { // The guide prints the methods without their class.
			source = strings.ReplaceAll(source, "\n  ", "\n")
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
