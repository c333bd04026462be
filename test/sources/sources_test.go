package sources

import (
	"slices"
	"testing"
	"testing/fstest"
)

func TestWalkVisitsOnlyOwnFiles(t *testing.T) {
	want := []string{".ci/run", ".gitignore", "client/build", "client/java/pom.xml"}
	files := fstest.MapFS{".git/HEAD": {}, "dist/a.md": {}, "client/.venv/a.md": {}, "client/node_modules/a/a.go": {}, "client/java/target/a.jar": {}}
	for _, name := range want {
		files[name] = &fstest.MapFile{}
	}
	var got []string
	err := Walk(files, func(name string) error {
		got = append(got, name)
		return nil
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("visited %q (%v), want %q", got, err, want)
	}
}
