package mutants

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/sources"
)

// testID identifies a test function or a story. name has the form of the -run flag.
type testID struct{ pkg, name string }

const storiesTest = "TestStories"

func (id testID) String() string { return id.pkg + ": " + id.name }

// runFlag returns the flag that selects only this test.
func (id testID) runFlag() string {
	parts := strings.Split(id.name, "/")
	for i, part := range parts {
		parts[i] = "^" + regexp.QuoteMeta(part) + "$"
	}
	return "-test.run=" + strings.Join(parts, "/")
}

// A document links to a test's file. The link text is the function's name or the story's title.
var (
	functionLink = regexp.MustCompile(`\[((?:Test|Fuzz)[A-Z]\w*)\]\(([^)]+_test\.go)\)`)
	storyLink    = regexp.MustCompile(`\[([^\]]+)\]\(([^)]*testdata/stories/([^)/]+)\.txt)\)`)
)

// linkedTests returns the tests that a document in dir links to.
func linkedTests(text, dir string) (tests []testID) {
	for _, link := range functionLink.FindAllStringSubmatch(text, -1) {
		tests = append(tests, testID{path.Dir(path.Join(dir, link[2])), link[1]})
	}
	for _, link := range storyLink.FindAllStringSubmatch(text, -1) {
		name := storiesTest + "/" + link[3]
		if link[1] != storyTitle(link[3]) {
			name += "/" + link[1]
		}
		tests = append(tests, testID{path.Join(dir, link[2], "../../.."), name})
	}
	return tests
}

// link returns the Markdown link for a document in dir, or "" if the test does not exist.
func (id testID) link(dir string) string {
	file := id.file()
	to, err := filepath.Rel(dir, file)
	if file == "" || err != nil {
		return ""
	}
	parts := strings.SplitN(id.name, "/", 3)
	text := parts[len(parts)-1]
	if len(parts) == 2 {
		text = storyTitle(text)
	}
	return "[" + text + "](" + filepath.ToSlash(to) + ")"
}

// file returns the test's file relative to the module, or "" if the test does not exist.
func (id testID) file() string {
	pattern, text := "*_test.go", "func "+id.name+"("
	switch parts := strings.SplitN(id.name, "/", 3); len(parts) {
	case 2: // The whole file is one story.
		pattern, text = "testdata/stories/"+parts[1]+".txt", ""
	case 3:
		pattern, text = "testdata/stories/"+parts[1]+".txt", "\n== "+parts[2]+"\n"
	}
	files, _ := filepath.Glob(filepath.Join(root, id.pkg, pattern))
	for _, file := range files {
		if content, err := os.ReadFile(file); err == nil && strings.Contains(string(content), text) {
			return path.Join(id.pkg, path.Dir(pattern), filepath.Base(file))
		}
	}
	return ""
}

// storyTitle turns the name of a story file into its title.
func storyTitle(name string) string { return strings.ReplaceAll(name, "-", " ") }

func TestDocumentsNameTestsThatExist(t *testing.T) {
	t.Parallel()
	err := sources.Walk(os.DirFS(root), func(file string) error {
		if path.Ext(file) != ".md" {
			return nil
		}
		text, err := os.ReadFile(filepath.Join(root, file))
		for _, id := range linkedTests(string(text), path.Dir(file)) {
			if link := id.link(path.Dir(file)); link == "" || !strings.Contains(string(text), link) {
				t.Errorf("%s links to a missing or moved test: %s", file, id)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
