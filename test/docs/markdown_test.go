package docs

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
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

// markdownFiles returns the names of all pages, without the copies in a built release.
func markdownFiles(t *testing.T, files fs.FS) (pages []string) {
	t.Helper()
	must(t, fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (name == ".git" || name == "dist"):
			return fs.SkipDir
		case strings.HasSuffix(name, ".md"):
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
