package mutants

import (
	"flag"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	flagSample = flag.Int("mutants.sample", 0, "build only this many mutants")
	flagSeed   = flag.Uint64("mutants.seed", 0, "seed for drawing the sample")
	flagSince  = flag.String("mutants.since", "", "prefer mutants in files that changed since this commit")
)

// selected returns the mutants that the flags ask for.
func selected(t *testing.T, all []*Mutant) []*Mutant {
	t.Helper()
	if *flagSample <= 0 {
		return all
	}
	var changed []byte
	if *flagSince != "" {
		var err error
		if changed, err = exec.Command("git", "diff", "--name-only", *flagSince, "--").CombinedOutput(); err != nil {
			t.Fatalf("git diff %s: %v\n%s", *flagSince, err, changed)
		}
	}
	return sample(all, *flagSample, *flagSeed, strings.Fields(string(changed)))
}

// sample draws n mutants, beginning with the ones in changed files.
func sample(all []*Mutant, n int, seed uint64, changed []string) []*Mutant {
	var first, rest []*Mutant
	for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(all)) {
		if slices.ContainsFunc(all[i].changes, func(c *change) bool { return slices.Contains(changed, c.file) }) {
			first = append(first, all[i])
		} else {
			rest = append(rest, all[i])
		}
	}
	return append(first, rest...)[:min(n, len(all))]
}

func TestSampleIsSeededAndPrefersChangedFiles(t *testing.T) {
	t.Parallel()
	var all []*Mutant
	for i := range 100 {
		all = append(all, &Mutant{changes: []*change{{file: strconv.Itoa(i)}}})
	}
	draw := func(seed uint64) []*Mutant { return sample(all, 10, seed, []string{"42"}) }
	if got := draw(1); len(got) != 10 || got[0] != all[42] {
		t.Errorf("drew %d mutants, the first in file %s; want 10 and 42", len(got), got[0].changes[0].file)
	}
	if first := draw(1); !slices.Equal(first, draw(1)) || slices.Equal(first, draw(2)) {
		t.Error("want equal samples for equal seeds, and different samples for different seeds")
	}
}
