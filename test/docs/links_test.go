package docs

import (
	"io/fs"
	"net/url"
	"path"
	"slices"
	"testing"
	"testing/fstest"
)

func TestLinksResolve(t *testing.T) {
	t.Parallel()
	for _, broken := range brokenLinks(t, repository) {
		t.Errorf("broken link in %s", broken)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	t.Parallel()
	files := fstest.MapFS{
		"a.md": {Data: []byte("# The `max_keys` limit, [too](d/)\n## B\n## B\n```\n# code\nf[0](x)\n```\n")},
		"d/good.md": {Data: []byte("# Top\n[a](../a.md#the-max_keys-limit-too) [b](../a.md#b-1) " +
			"[c](#top) [d](https://example.com/x) `f[0](x)`")},
		"d/bad.md": {Data: []byte("[`a`](a.md) ![b](b.svg) [c](#top) [d](../a.md#code)")},
	}
	want := []string{"d/bad.md: a.md", "d/bad.md: b.svg", "d/bad.md: #top", "d/bad.md: ../a.md#code"}
	if got := brokenLinks(t, files); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEveryPageIsInAnIndex(t *testing.T) {
	t.Parallel()
	pages, err := fs.Glob(repository, "docs/*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("got %d pages and error %v, want some pages", len(pages), err)
	}
	outsideSections, err := fs.Glob(repository, "docs/*.md")
	must(t, err)
	for _, page := range append(pages, outsideSections...) {
		for _, index := range indexesOf(page) {
			if !linksTo(t, index, page) {
				t.Errorf("%s does not list %s", index, page)
			}
		}
	}
}

// indexesOf returns the pages that must list a page of the manual.
func indexesOf(page string) []string {
	switch {
	case page == "docs/README.md":
		return []string{"README.md"}
	case path.Base(page) == "README.md":
		return []string{"README.md", "docs/README.md"}
	default:
		return []string{path.Join(path.Dir(page), "README.md")}
	}
}

// linksTo reports whether index has a link to the top of page.
func linksTo(t *testing.T, index, page string) bool {
	t.Helper()
	return slices.ContainsFunc(linkTargets(readFile(t, repository, index)), func(target string) bool {
		return path.Join(path.Dir(index), target) == page
	})
}

// brokenLinks returns "page: target" for each broken link in all Markdown files.
func brokenLinks(t *testing.T, files fs.FS) (broken []string) {
	t.Helper()
	for _, page := range markdownFiles(t, files) {
		for _, target := range linkTargets(readFile(t, files, page)) {
			if !resolves(t, files, page, target) {
				broken = append(broken, page+": "+target)
			}
		}
	}
	return broken
}

// resolves reports whether the file and the heading that a link on page names exist. It does not
// follow absolute URLs.
func resolves(t *testing.T, files fs.FS, page, target string) bool {
	t.Helper()
	u, err := url.Parse(target)
	if err != nil || u.IsAbs() {
		return err == nil
	}
	file := page
	if u.Path != "" {
		file = path.Join(path.Dir(page), u.Path)
	}
	if _, err := fs.Stat(files, file); err != nil {
		return false
	}
	return u.Fragment == "" ||
		path.Ext(file) == ".md" && slices.Contains(anchors(readFile(t, files, file)), u.Fragment)
}
