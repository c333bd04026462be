// Package sources finds the repository's own files.
package sources

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// generated has the names of directories with dependencies or build output.
var generated = []string{"__pycache__", "build", "dist", "node_modules", "target"}

// Walk calls visit for each file. It skips hidden directories, dependencies and build output, which
// the tests of other packages may be changing.
func Walk(files fs.FS, visit func(name string) error) error {
	return fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == "." || name == ".ci":
			return err
		case !entry.IsDir():
			return visit(name)
		case strings.HasPrefix(entry.Name(), ".") || slices.Contains(generated, entry.Name()):
			return fs.SkipDir
		}
		return nil
	})
}

// DependOn makes Go run the test again after a change in dir. Go's test cache sees only the files
// that the test process itself looks at.
func DependOn(t testing.TB, dir string) {
	t.Helper()
	err := Walk(os.DirFS(dir), func(name string) error {
		_, _ = os.Stat(filepath.Join(dir, name))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
