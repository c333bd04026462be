package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const sample = `package sample

type box struct{}

func (*box) sort(numbers ...int) (sum int) {
	for _, n := range numbers {
		if n < 1 {
			continue
		} else if n == 1 {
			sum++
		}

		// A comment ends a coverage block in some releases of Go.
		switch n {
		case 2:
		case 3:
			func() {}()
		}
		if n < 1 {
			for range n {
			}
		}
	}
	return sum
}
`

func TestBranchesAreCountedFromGoCoverage(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	files := fstest.MapFS{
		"go.mod":           {Data: []byte("module " + strings.TrimSuffix(module, "/") + "\ngo 1.26\n")},
		"sample/s.go":      {Data: []byte(sample)},
		"sample/s_test.go": {Data: []byte(`package sample; import "testing"; func Test(*testing.T) { new(box).sort(0, 1, 1, 2, 2, 2, 3, 4, 4) }`)},
	}
	must(t, os.CopyFS(dir, files))
	// Without -count, Go adds the counters of an expired cached run to the profile.
	must(t, execute(dir, "go", "test", "-count=1", "-vet=off", "-covermode=count", "-coverprofile=out", "./sample"))
	text, err := os.ReadFile(filepath.Join(dir, "out"))
	must(t, err)
	counted := profile{}
	must(t, counted.add(seeds, string(text)))
	sources, err := sourceFiles(files, []string{"sample/*.go"})
	must(t, err)
	branches, err := findBranches(files, sources, counted)
	must(t, err)

	got := map[string]int64{}
	for _, b := range branches {
		name := strings.TrimPrefix(b.name, "box.sort: ")
		got[name] = b.ran[seeds]
		if want := name == "for range n"; b.shadowed != want {
			t.Errorf("%s: shadowed is %t, want %t", b.name, b.shadowed, want)
		}
	}
	want := map[string]int64{
		"called": 1, "for _, n := range numbers": 9,
		"if n < 1": 1, "unless n < 1": 8, "if n == 1": 2, "unless n == 1": 6,
		"case 2": 3, "case 3": 1, "func()": 1, "no case of switch n": 4,
		"if n < 1 #2": 0, "unless n < 1 #2": 8, "for range n": 0,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
}

func TestPatternWithoutFilesIsAnError(t *testing.T) {
	t.Parallel()
	if _, err := sourceFiles(fstest.MapFS{"here.go": {}}, []string{"here.go", "moved.go"}); err == nil {
		t.Error("got no error for moved.go")
	}
}

func TestMissingAndStaleEntriesAreReported(t *testing.T) {
	t.Parallel()
	l, err := parseList("# A comment.\n== A reason.\ntest: p TestHere\ntest: p TestGone\nlisted\nran\ninner\ngone\n")
	must(t, err)
	got := l.compare([]branch{
		{name: "listed"}, {name: "in a story", ran: count{stories: 1}}, {name: "unlisted inner", shadowed: true},
		{name: "unlisted", file: "f.go", line: 7}, {name: "ran", ran: count{seeds: 1}}, {name: "inner", shadowed: true},
	})
	got = append(got, l.missingTests(fstest.MapFS{"p/p_test.go": {Data: []byte("\nfunc TestHere(\nfunc TestGoneAway(")}})...)
	want := []string{
		"f.go:7: never ran: unlisted",
		"stale entry, the branch ran: ran",
		"stale entry, the code that leads to the branch never ran: inner",
		"stale entry, no such branch: gone",
		"stale entry, no such test: p TestGone",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

func TestEntryNeedsReasonAndMustBeUnique(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"f: called\n", "== A reason.\n\nf: called\n", "== A reason.\nf: called\nf: called\n"} {
		if _, err := parseList(text); err == nil {
			t.Errorf("got no error for %q", text)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
