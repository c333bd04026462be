// Package sources finds the repository's own files.
package sources

import (
	"io/fs"
	"slices"
	"strings"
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
