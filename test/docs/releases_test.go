package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	releasesPage        = "docs/reference/releases.md"
	earlierReleasesPage = "docs/reference/earlier-releases.md"
)

// releaseName matches the ways in which the manual speaks of a release, but not a figure such as "0.7 s".
var releaseName = regexp.MustCompile(`\b0\.\d+ (?:or|and) (?:earlier|later)|\b(?i:release|releases before|since|node of|clients of) 0\.\d+`)

func TestReleasesPageListsEveryRecordedRelease(t *testing.T) {
	t.Parallel()
	page := readFile(t, repository, releasesPage)
	for line := range strings.Lines(readFile(t, repository, "test/compat/releases.txt")) {
		if row := "\n| " + strings.Join(strings.Fields(line), " | ") + " |"; !strings.Contains(page, row) {
			t.Errorf("%s has no row that begins with %s", releasesPage, row[1:])
		}
	}
}

func TestOnlyThePagesOfUpgradeStepsNameReleases(t *testing.T) {
	t.Parallel()
	got := slices.DeleteFunc(manualPages(t), func(page string) bool {
		return !releaseName.MatchString(readFile(t, repository, page))
	})
	if want := []string{earlierReleasesPage, releasesPage}; !slices.Equal(got, want) {
		t.Errorf("the pages %q name releases, want only %q", got, want)
	}
}
