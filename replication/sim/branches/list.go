package main

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// list is the content of unreached.txt, which describes its own format.
type list struct {
	branches []string
	// tests are the package tests that the list names, each as "directory TestName".
	tests []string
}

func parseList(text string) (list, error) {
	var l list
	hasReason := false
	for i, line := range strings.Split(text, "\n") {
		test, isTest := strings.CutPrefix(line, "test: ")
		switch {
		case line == "":
			hasReason = false
		case line[0] == '#':
		case strings.HasPrefix(line, "== "):
			hasReason = true
		case !hasReason:
			return list{}, fmt.Errorf("line %d has no reason: begin its paragraph with \"== \" and the reason", i+1)
		case isTest:
			l.tests = append(l.tests, test)
		case slices.Contains(l.branches, line):
			return list{}, fmt.Errorf("line %d repeats an entry: remove it", i+1)
		default:
			l.branches = append(l.branches, line)
		}
	}
	return l, nil
}

// compare returns a message for each branch that the list lacks and for each stale entry.
func (l list) compare(branches []branch) (problems []string) {
	for _, b := range branches {
		switch listed, ran := slices.Contains(l.branches, b.name), b.ran.total() > 0; {
		case listed && ran:
			problems = append(problems, "stale entry, the branch ran: "+b.name)
		case listed && b.shadowed:
			problems = append(problems, "stale entry, the code that leads to the branch never ran: "+b.name)
		case !listed && !ran && !b.shadowed:
			problems = append(problems, fmt.Sprintf("%s:%d: never ran: %s", b.file, b.line, b.name))
		}
	}
	for _, name := range l.branches {
		if !slices.ContainsFunc(branches, func(b branch) bool { return b.name == name }) {
			problems = append(problems, "stale entry, no such branch: "+name)
		}
	}
	return problems
}

// missingTests returns a message for each test that the list names and the repository lacks.
func (l list) missingTests(repository fs.FS) (problems []string) {
	for _, test := range l.tests {
		dir, name, _ := strings.Cut(test, " ")
		files, err := fs.Glob(repository, dir+"/*_test.go")
		declares := func(file string) bool {
			source, err := fs.ReadFile(repository, file)
			return err == nil && strings.Contains(string(source), "\nfunc "+name+"(")
		}
		if err != nil || !slices.ContainsFunc(files, declares) {
			problems = append(problems, "stale entry, no such test: "+test)
		}
	}
	return problems
}
