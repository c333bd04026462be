package docs

import (
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strings"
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

func TestReadmeListsEveryPage(t *testing.T) {
	t.Parallel()
	pages, err := fs.Glob(repository, "docs/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("got %d pages and error %v, want some pages", len(pages), err)
	}
	_, table, _ := strings.Cut(readFile(t, repository, "README.md"), "\n## Documentation\n")
	listed := linkTargets(table)
	for _, page := range pages {
		if !slices.Contains(listed, page) {
			t.Errorf("README.md does not list %s under Documentation", page)
		}
	}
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
