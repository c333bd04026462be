//go:build unix

package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// inFolder changes to a new folder with the files.
func inFolder(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for name, text := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func names(mutants []mutant) (all []string) {
	for _, m := range mutants {
		all = append(all, m.name)
	}
	return all
}

func TestMutantNameOmitsPosition(t *testing.T) {
	inFolder(t, map[string]string{"p.go": "package p\nconst c = 1 <= 2\nfunc (h *heap[T]) grow() {\n\th.n++ // why\n\th.n++\n}\n"})
	mutants := []mutant{{site: site{"p.go", 5, 5, "K"}}, {site: site{"p.go", 4, 5, "K"}}, {site: site{"p.go", 2, 13, "K"}}}
	err := nameMutants(mutants)
	want := []string{"package K: const c = 1 «<=» 2", "heap.grow K: h.n«++»", "heap.grow K: h.n«++» #2"}
	if got := names(mutants); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}

func TestEquivalentMutantMustExistAndHaveReason(t *testing.T) {
	inFolder(t, map[string]string{equivalentDir + "/p.txt": "# Why.\r\na\r\ngone\r\n\r\nb\r\n"})
	mutants := []mutant{{name: "a"}, {name: "b"}}
	err := markEquivalent("some/p", mutants)
	for _, want := range []string{"p.txt:3: the code has no such mutant", "p.txt:5: no reason"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if !mutants[0].equivalent || mutants[1].equivalent {
		t.Errorf("marked %#v, want only a", mutants)
	}
}

const diff = `diff --git p/p.go p/p.go
@@ -7 +7 @@ func f() {
@@ -20,3 +19,0 @@
@@ -30,0 +41,2 @@
diff --git q/testdata/stories/a.txt q/testdata/stories/a.txt
@@ -1 +1 @@
`

func TestSamplePrefersChangedLinesAndFollowsSeed(t *testing.T) {
	changed := parseDiff(diff)
	if !changed.packages["p"] || !changed.packages["q"] || len(changed.packages) != 2 {
		t.Errorf("changed packages: %v, want p and q", changed.packages)
	}
	var mutants []mutant
	for line := range 100 {
		mutants = append(mutants, mutant{site: site{file: "p/p.go", line: line}, name: strconv.Itoa(line), equivalent: line == 41})
	}
	draw := func(seed string) []string { return names(selection{sample: 10, seed: seed}.draw(mutants, changed)) }
	got := draw("a")
	if len(got) != 10 || !slices.Contains(got[:2], "7") || !slices.Contains(got[:2], "42") || slices.Contains(got, "41") {
		t.Errorf("drew %q, want ten that begin with 7 and 42, without 41", got)
	}
	if !slices.Equal(got, draw("a")) || slices.Equal(got, draw("b")) {
		t.Errorf("seed a drew %q and %q, seed b %q", got, draw("a"), draw("b"))
	}
}

func TestUntestedMutantSurvives(t *testing.T) {
	var out strings.Builder
	s := score{out: &out, total: 7}
	for _, status := range []string{"KILLED", "NOT VIABLE", "LIVED", "NOT COVERED", "TIMED OUT"} {
		s.add(mutant{status: status})
	}
	s.add(mutant{status: "LIVED", equivalent: true})
	want := "7 mutants: 1 killed, 1 equivalent, 1 do not compile, 3 survived; NOT CHECKED: 1, the time limit was reached"
	if s.String() != want || strings.Count(out.String(), "SURVIVED") != 3 {
		t.Errorf("got %q after\n%s", s, &out)
	}
}

func TestRunnerClassifiesOutcomes(t *testing.T) {
	for body, want := range map[string]error{"": nil, "t.Fail()": errTestsFail, "for {}": errTestsFail, `_ = "a" - "b"`: errNotViable} {
		inFolder(t, map[string]string{
			"go.mod":    "module p\n",
			"p_test.go": "package p\nimport \"testing\"\nfunc Test(t *testing.T) { " + body + " }\n",
		})
		if _, err := (testRunner{Go: "go", Tries: 1, MaxCPU: time.Second}).test(t.Context(), "."); !errors.Is(err, want) {
			t.Errorf("a test with %q: got %v, want %v", body, err, want)
		}
	}
}
