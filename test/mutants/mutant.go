package mutants

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Mutant is the module with some lines changed.
type Mutant struct {
	// Sentence describes the change.
	Sentence string
	// CaughtBy names the test that must fail, as "package: test". It may be empty.
	CaughtBy string

	changes []*change
}

// change replaces whole lines that occur exactly once in a file.
type change struct{ file, from, to string }

// Load reads a list of mutants. The head of mutants.txt describes the format.
func Load(tb testing.TB, list string) (all []*Mutant) {
	tb.Helper()
	text, err := os.ReadFile(list)
	if err != nil {
		tb.Fatal(err)
	}
	for i, line := range strings.Split(string(text), "\n") {
		if sentence, ok := strings.CutPrefix(line, "== "); ok {
			all = append(all, &Mutant{Sentence: sentence})
		} else if line != "" && line[0] != '#' && (len(all) == 0 || !all[len(all)-1].parseLine(line)) {
			tb.Fatalf("%s:%d: expected a sentence and a file path before this line", list, i+1)
		}
	}
	return all
}

// Combine returns a mutant with the changes of all the given ones.
func Combine(all ...*Mutant) *Mutant {
	combined := new(Mutant)
	var sentences []string
	for _, m := range all {
		sentences = append(sentences, m.Sentence)
		combined.changes = append(combined.changes, m.changes...)
	}
	combined.Sentence = strings.Join(sentences, ". ")
	return combined
}

// parseLine adds the test's name, a file path or a patch line. It returns false for a patch line before any path.
func (m *Mutant) parseLine(line string) bool {
	if test, ok := strings.CutPrefix(line, "> "); ok {
		m.CaughtBy = test
		return true
	}
	kind, text := line[0], line[1:]+"\n"
	if !strings.ContainsRune(" -+", rune(kind)) {
		m.changes = append(m.changes, &change{file: line})
		return true
	}
	if len(m.changes) == 0 {
		return false
	}
	c := m.changes[len(m.changes)-1]
	if kind != '+' {
		c.from += text
	}
	if kind != '-' {
		c.to += text
	}
	return true
}

// apply returns the changed files' contents by path. root is the module's directory.
func (m *Mutant) apply(tb testing.TB, root string) map[string]string {
	tb.Helper()
	files := map[string]string{}
	for _, c := range m.changes {
		path := filepath.Join(root, filepath.FromSlash(c.file))
		text, changed := files[path]
		if !changed {
			original, err := os.ReadFile(path)
			if err != nil {
				tb.Fatal(err)
			}
			text = string(original)
		}
		if c.from == c.to {
			tb.Fatalf("%s: the patch changes nothing in %s", m.Sentence, c.file)
		}
		// The leading newline keeps the patch from matching the end of a longer line.
		text, from := "\n"+text, "\n"+c.from
		if n := strings.Count(text, from); n != 1 {
			tb.Fatalf("%s: %s has these lines %d times, want once; update the patch:\n%s", m.Sentence, c.file, n, c.from)
		}
		files[path] = strings.Replace(text, from, "\n"+c.to, 1)[1:]
	}
	return files
}

// Overlay writes the changed files into dir and returns the value for the go command's -overlay
// flag. root is the module's directory.
func (m *Mutant) Overlay(tb testing.TB, root, dir string) string {
	tb.Helper()
	replace := map[string]string{}
	for path, text := range m.apply(tb, root) {
		original, err := filepath.Abs(path)
		if err != nil {
			tb.Fatal(err)
		}
		replace[original] = filepath.Join(dir, strings.ReplaceAll(path, string(filepath.Separator), "_"))
		writeFile(tb, replace[original], []byte(text))
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		tb.Fatalf("encoding the overlay: %v", err)
	}
	overlay := filepath.Join(dir, "overlay.json")
	writeFile(tb, overlay, text)
	return overlay
}

func writeFile(tb testing.TB, path string, data []byte) {
	tb.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		tb.Fatal(err)
	}
}
