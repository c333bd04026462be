package mutants

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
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
