//go:build unix

package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// selection says which mutants to try. Its zero value selects all.
type selection struct {
	paths              []string
	since, again, seed string
	sample             int
}

func (s selection) choose(ctx context.Context, tool gremlins) ([]mutant, error) {
	mutants, err := s.inPaths(ctx, tool)
	if err != nil {
		return nil, err
	}
	if s.again != "" {
		output, err := os.ReadFile(s.again)
		if err != nil {
			return nil, err
		}
		mutants = slices.DeleteFunc(mutants, func(m mutant) bool {
			return m.equivalent || !strings.Contains(string(output), " "+m.name+"\n")
		})
	}
	var changed changes
	if s.since != "" {
		diff, err := exec.Command("git", "diff", "--unified=0", "--no-prefix", "--no-color", "--no-ext-diff", s.since, "--").CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("git diff %s: %w: %s", s.since, err, diff)
		}
		changed = parseDiff(string(diff))
		mutants = slices.DeleteFunc(mutants, func(m mutant) bool { return !changed.packages[m.pkg()] })
	}
	if s.sample > 0 {
		mutants = s.draw(mutants, changed)
	}
	fmt.Printf("%d mutants selected\n", len(mutants))
	return mutants, nil
}

// inPaths returns all mutants of the selected packages and files.
func (s selection) inPaths(ctx context.Context, tool gremlins) (all []mutant, err error) {
	if len(s.paths) == 0 {
		s.paths = packages
	}
	for _, wanted := range s.paths {
		wanted = path.Clean(wanted)
		pkg := wanted
		if path.Ext(wanted) == ".go" {
			pkg = path.Dir(wanted)
		}
		if _, err := os.Stat(wanted); err != nil || !slices.Contains(packages, pkg) {
			return nil, fmt.Errorf("cannot mutate %s: name one of %s, or a file there", wanted, strings.Join(packages, ", "))
		}
		mutants, err := tool.list(ctx, pkg)
		if err != nil {
			return nil, err
		}
		if err := markEquivalent(pkg, mutants); err != nil {
			return nil, err
		}
		all = append(all, slices.DeleteFunc(mutants, func(m mutant) bool {
			return wanted != pkg && wanted != m.file || slices.Contains(all, m)
		})...)
	}
	return all, nil
}

// draw returns the sample. Mutants in changed lines come first; the others show whether
// a change has weakened the tests.
func (s selection) draw(mutants []mutant, changed changes) []mutant {
	rank := func(m mutant) string {
		group := 1
		if slices.Contains(changed.lines[m.file], m.line) {
			group = 0
		}
		return fmt.Sprintf("%d%x", group, sha256.Sum256([]byte(s.seed+m.name)))
	}
	mutants = slices.DeleteFunc(slices.Clone(mutants), func(m mutant) bool { return m.equivalent })
	slices.SortStableFunc(mutants, func(a, b mutant) int { return cmp.Compare(rank(a), rank(b)) })
	return mutants[:min(s.sample, len(mutants))]
}

// changes are the packages and the lines that a diff touches.
type changes struct {
	packages map[string]bool
	lines    map[string][]int // by file, as they are numbered after the change
}

var diffHeader = regexp.MustCompile(`(?m)^diff --git \S+ (.+)|^@@ \S+ \+(\d+),?(\d*) @@`)

// parseDiff reads a diff that has no context lines and no prefixes before its paths.
func parseDiff(diff string) changes {
	c := changes{packages: map[string]bool{}, lines: map[string][]int{}}
	var file string
	for _, header := range diffHeader.FindAllStringSubmatch(diff, -1) {
		if header[1] != "" {
			file = header[1]
			pkg, _, _ := strings.Cut(path.Dir(file), "/testdata")
			c.packages[pkg] = true
			continue
		}
		first, _ := strconv.Atoi(header[2])
		count, _ := strconv.Atoi(cmp.Or(header[3], "1"))
		for i := range count {
			c.lines[file] = append(c.lines[file], first+i)
		}
	}
	return c
}
