//go:build unix

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
)

// equivalentDir has a file for each package that lists its mutants without effect. A
// paragraph there is a reason, in lines that begin with #, followed by names of mutants.
const equivalentDir = "test/mutation/equivalent"

// markEquivalent marks the mutants that the package's list names. It fails for an entry
// without a reason or without a mutant.
func markEquivalent(pkg string, mutants []mutant) error {
	file := path.Join(equivalentDir, path.Base(pkg)+".txt")
	text, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var problems []error
	hasReason := false
	for n, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		switch i := slices.IndexFunc(mutants, func(m mutant) bool { return m.name == line }); {
		case line == "" || line[0] == '#':
			hasReason = line != ""
		case !hasReason:
			problems = append(problems, fmt.Errorf("%s:%d: no reason: begin the paragraph with one, after a #", file, n+1))
		case i < 0:
			problems = append(problems, fmt.Errorf("%s:%d: the code has no such mutant: update or remove %q", file, n+1, line))
		default:
			mutants[i].equivalent = true
		}
	}
	return errors.Join(problems...)
}
