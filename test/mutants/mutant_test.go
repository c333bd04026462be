package mutants

import (
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"slices"
	"testing"
)

const (
	// root is the module's directory.
	root      = "../.."
	faultList = "mutants.txt"
)

func load(t *testing.T) []*Mutant {
	t.Helper()
	return Load(t, faultList)
}

// pkg returns the directory of the first file that the mutant changes.
func (m *Mutant) pkg() string { return path.Dir(m.changes[0].file) }

func TestPatchReplacesWholeLinesOnly(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	source, list := filepath.Join(dir, "a.go"), filepath.Join(dir, "list.txt")
	writeFile(t, source, []byte("\t\tf()\n\tf()\n"))
	writeFile(t, list, []byte("== g replaces f\na.go\n-\tf()\n+\tg()\n"))
	if got, want := Load(t, list)[0].apply(t, dir)[source], "\t\tf()\n\tg()\n"; got != want {
		t.Errorf("patched file: got %q, want %q", got, want)
	}
}

func TestMutantsFitTheCode(t *testing.T) {
	t.Parallel()
	patches := slices.Concat(load(t), Load(t, "../chaos/testdata/clock.txt"), Load(t, "../clustertest/testdata/loops.txt"))
	for _, m := range patches {
		t.Run(m.Sentence, func(t *testing.T) {
			for file, text := range m.apply(t, root) {
				if _, err := parser.ParseFile(token.NewFileSet(), file, text, parser.SkipObjectResolution); err != nil {
					t.Error(err)
				}
			}
		})
	}
}
