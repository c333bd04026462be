package mutants

import (
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// changes is what differs between a commit and the working tree.
type changes struct {
	files []string
	// earlier has the mutants that the commit listed.
	earlier []*Mutant
}

func changesSince(t *testing.T, commit string) changes {
	t.Helper()
	list := filepath.Join(t.TempDir(), faultList)
	writeFile(t, list, git(t, "show", commit+":./"+faultList))
	files := git(t, "diff", "--name-only", "--no-renames", "-z", commit)
	return changes{strings.Split(string(files), "\x00"), Load(t, list)}
}

func git(t *testing.T, args ...string) []byte {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("git %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	return out
}

// affected returns the mutants that are new or edited, or that patch a changed file, or whose test is in one.
func (c changes) affected(all []*Mutant) (affected []*Mutant) {
	for _, m := range all {
		test, _ := m.test()
		wasListed := slices.ContainsFunc(c.earlier, func(earlier *Mutant) bool { return reflect.DeepEqual(earlier, m) })
		patchesChange := slices.ContainsFunc(m.changes, func(patch *change) bool { return slices.Contains(c.files, patch.file) })
		if !wasListed || patchesChange || slices.Contains(c.files, test.file()) {
			affected = append(affected, m)
		}
	}
	return affected
}

func TestMutantIsTriedIfItsEntryItsFileOrItsTestHasChanged(t *testing.T) {
	t.Parallel()
	mutant := func(to string) []*Mutant {
		return []*Mutant{{"a fault", "test/mutants: TestMutantsFitTheCode", []*change{{"a.go", "f()", to}}}}
	}
	for name, c := range map[string]struct {
		changes changes
		want    int
	}{
		"another file": {changes{[]string{"b.go", "test/mutants/mutants.txt"}, mutant("g()")}, 0},
		"a new entry":  {changes{nil, nil}, 1},
		"its patch":    {changes{nil, mutant("h()")}, 1},
		"its file":     {changes{[]string{"a.go"}, mutant("g()")}, 1},
		"its test":     {changes{[]string{"test/mutants/mutant_test.go"}, mutant("g()")}, 1},
	} {
		if got := len(c.changes.affected(mutant("g()"))); got != c.want {
			t.Errorf("%s: %d mutants are tried, want %d", name, got, c.want)
		}
	}
}
