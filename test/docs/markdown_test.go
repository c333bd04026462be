package docs

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/sources"
)

var repository = os.DirFS("../..")

var (
	codeBlock   = regexp.MustCompile("(?ms)^[ \t]*```.*?^[ \t]*```")
	codeSpan    = regexp.MustCompile("`[^`\n]*`")
	link        = regexp.MustCompile(`\[([^\]]*)\]\(([^)]*)\)`)
	heading     = regexp.MustCompile(`(?m)^#+ +(.*)$`)
	punctuation = regexp.MustCompile(`[^\pL\pN _-]`)
)

func readFile(t *testing.T, files fs.FS, name string) string {
	t.Helper()
	text, err := fs.ReadFile(files, name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// markdownFiles returns the names of all pages.
func markdownFiles(t *testing.T, files fs.FS) (pages []string) {
	t.Helper()
	must(t, sources.Walk(files, func(name string) error {
		if strings.HasSuffix(name, ".md") {
			pages = append(pages, name)
		}
		return nil
	}))
	return pages
}

// linkTargets returns the targets of the inline links and images outside code.
func linkTargets(text string) (targets []string) {
	prose := codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(text, ""), "")
	for _, match := range link.FindAllStringSubmatch(prose, -1) {
		targets = append(targets, match[2])
	}
	return targets
}

// anchors returns the anchors that GitHub generates for the headings.
func anchors(text string) (all []string) {
	seen := make(map[string]int)
	for _, match := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(text, ""), -1) {
		title := punctuation.ReplaceAllString(strings.ToLower(plainText(match[1])), "")
		anchor := strings.ReplaceAll(title, " ", "-")
		if n := seen[title]; n > 0 {
			anchor = fmt.Sprintf("%s-%d", anchor, n)
		}
		seen[title]++
		all = append(all, anchor)
	}
	return all
}

// plainText removes link targets, bold markers, table escapes and line breaks.
func plainText(text string) string {
	text = strings.NewReplacer("**", "", `\|`, "|").Replace(link.ReplaceAllString(text, "$1"))
	return strings.Join(strings.Fields(text), " ")
}
