package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var earlierRelease = regexp.MustCompile(`(?i)\b(?:(?:earlier|older|old|previous|former) releases?|releases? \d+\.\d+)\b`)

// A file that readers copy belongs in docs/examples or packaging, where it is kept fit for them.
func TestManualDoesNotLinkIntoTestdata(t *testing.T) {
	t.Parallel()
	for _, page := range manualPages(t) {
		for _, target := range linksIntoTestdata(readFile(t, repository, page)) {
			t.Errorf("%s links to %s; move the file, or remove the link", page, target)
		}
	}
}

func TestOnlyUpgradingPageSpeaksOfEarlierReleases(t *testing.T) {
	t.Parallel()
	const upgrading = "docs/operate/upgrading.md"
	for _, page := range manualPages(t) {
		found := mentionsOfEarlierReleases(readFile(t, repository, page))
		if page != upgrading && len(found) > 0 {
			t.Errorf("%s says %q; move that to %s", page, found, upgrading)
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

func TestMentionsOfEarlierReleasesAreFound(t *testing.T) {
	t.Parallel()
	got := mentionsOfEarlierReleases("Older releases, such as release 0.2, log `an old release`. " +
		"See [earlier releases](upgrading.md). The holder releases the key.")
	if want := []string{"Older releases", "release 0.2"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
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

// mentionsOfEarlierReleases skips code, which quotes the product's messages, and links, which only
// point to the subject.
func mentionsOfEarlierReleases(text string) []string {
	for _, skipped := range []*regexp.Regexp{codeBlock, codeSpan, link} {
		text = skipped.ReplaceAllString(text, "")
	}
	return earlierRelease.FindAllString(text, -1)
}
