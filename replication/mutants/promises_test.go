package mutants

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// promises has the sentences of the documents about who may do what.
const promises = "docs/promises.md"

var (
	sectionLink  = regexp.MustCompile(`^## \[[^\]]+\]\(([^)]+)\)$`)
	markdownLink = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
)

// words are a text without its links, bold type and lines.
func words(text string) string {
	text = strings.ReplaceAll(markdownLink.ReplaceAllString(text, "$1"), "**", "")
	return strings.Join(strings.Fields(text), " ")
}

// TestEveryPromiseStandsInItsDocumentAndIsTried: who changes the sentence has to look at its tests.
func TestEveryPromiseStandsInItsDocumentAndIsTried(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join(root, promises))
	if err != nil {
		t.Fatal(err)
	}
	var document, content string
	count := 0
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if link := sectionLink.FindStringSubmatch(line); link != nil {
			document = path.Join(path.Dir(promises), link[1])
			read, err := os.ReadFile(filepath.Join(root, document))
			if err != nil {
				t.Fatal(err)
			}
			content = words(string(read))
		}
		row := strings.Split(line, " | ")
		if document == "" || len(row) != 2 || strings.HasPrefix(line, "| what it says") {
			continue
		}
		count++
		if sentence := words(strings.TrimPrefix(row[0], "| ")); !strings.Contains(content, sentence) {
			t.Errorf("%s does not say any more: %s\nlook whether its tests still try otherwise, and correct the sentence in %s", document, sentence, promises)
		}
		if len(namedIn(row[1], path.Dir(promises))) == 0 {
			t.Errorf("%s names no test for: %s", promises, row[0])
		}
	}
	if count == 0 {
		t.Errorf("%s has no sentences", promises)
	}
}
