package docs

import (
	"slices"
	"strings"
	"testing"
)

// A file that readers copy belongs in docs/examples or packaging, where it is kept fit for them.
func TestManualDoesNotLinkIntoTestdata(t *testing.T) {
	t.Parallel()
	for _, page := range manualPages(t) {
		for _, target := range linksIntoTestdata(readFile(t, repository, page)) {
			t.Errorf("%s links to %s; move the file, or remove the link", page, target)
		}
	}
}

func TestLinksIntoTestdataAreFound(t *testing.T) {
	t.Parallel()
	got := linksIntoTestdata("[a](../testdata/a.txt) [b](x/testdata) [testdata](c.md#testdata)")
	if want := []string{"../testdata/a.txt", "x/testdata"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// What a user needs stands on the page. Runnable examples are test files, and may be linked.
func TestUserPagesDoNotLinkToGoSource(t *testing.T) {
	t.Parallel()
	for _, page := range manualPages(t) {
		if strings.HasPrefix(page, "docs/internals/") || page == "docs/CONTRIBUTING.md" {
			continue
		}
		for _, target := range linkTargets(readFile(t, repository, page)) {
			isSource := strings.HasSuffix(target, ".go") && !strings.HasSuffix(target, "_test.go")
			if isSource && !strings.HasPrefix(target, "https://") {
				t.Errorf("%s links to %s; state the fact on the page", page, target)
			}
		}
	}
}

// manualPages returns the README and all pages under docs.
func manualPages(t *testing.T) []string {
	t.Helper()
	pages := slices.DeleteFunc(markdownFiles(t, repository), func(page string) bool {
		return !strings.HasPrefix(page, "docs/")
	})
	if len(pages) == 0 {
		t.Fatal("found no pages under docs")
	}
	return append(pages, "README.md")
}

func linksIntoTestdata(text string) []string {
	return slices.DeleteFunc(linkTargets(text), func(target string) bool {
		return !slices.Contains(strings.Split(target, "/"), "testdata")
	})
}
