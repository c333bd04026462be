//go:build unix

package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// site is how gremlins identifies a mutant: an operator, and the kind of change to it.
type site struct {
	file         string // from the module's directory
	line, column int
	kind         string
}

type mutant struct {
	site
	// name identifies the mutant in its package, also after its function has moved.
	name string
	// status is the outcome, in gremlins' words.
	status string
	// equivalent reports whether the mutant is listed as having no effect.
	equivalent bool
}

func (m mutant) pkg() string { return path.Dir(m.file) }

func (m mutant) String() string { return fmt.Sprintf("%s:%d %s", m.file, m.line, m.name) }

// nameMutants sorts a package's mutants and names them. Equal names are numbered.
func nameMutants(mutants []mutant) error {
	slices.SortFunc(mutants, func(a, b mutant) int {
		return cmp.Or(cmp.Compare(a.file, b.file), a.line-b.line, a.column-b.column, cmp.Compare(a.kind, b.kind))
	})
	var lines []sourceLine
	seen := map[string]int{}
	for i, m := range mutants {
		if i == 0 || m.file != mutants[i-1].file {
			var err error
			if lines, err = readSource(m.file); err != nil {
				return err
			}
		}
		name := lines[m.line-1].name(m.site)
		if seen[name]++; seen[name] > 1 {
			name += fmt.Sprintf(" #%d", seen[name])
		}
		mutants[i].name = name
	}
	return nil
}

// sourceLine is a line of code without its comment, and the function that contains it.
type sourceLine struct{ text, function string }

var operator = regexp.MustCompile(`^([a-z]+|\+\+|--|&&|\|\||.=?)`)

func (l sourceLine) name(s site) string {
	marked := l.text[:s.column-1] + operator.ReplaceAllString(l.text[s.column-1:], "«$0»")
	return fmt.Sprintf("%s %s: %s", cmp.Or(l.function, "package"), s.kind, strings.Join(strings.Fields(marked), " "))
}

func readSource(file string) (lines []sourceLine, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	positions := token.NewFileSet()
	tree, err := parser.ParseFile(positions, file, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		lines = append(lines, sourceLine{text: line})
	}
	for _, group := range tree.Comments {
		if at := positions.Position(group.Pos()); strings.HasPrefix(group.List[0].Text, "//") {
			lines[at.Line-1].text = lines[at.Line-1].text[:at.Column-1]
		}
	}
	for _, declaration := range tree.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			for n := positions.Position(function.Pos()).Line; n <= positions.Position(function.End()).Line; n++ {
				lines[n-1].function = functionName(function)
			}
		}
	}
	return lines, nil
}

func functionName(function *ast.FuncDecl) string {
	if function.Recv == nil {
		return function.Name.Name
	}
	receiver, _, _ := strings.Cut(types.ExprString(function.Recv.List[0].Type), "[")
	return strings.TrimPrefix(receiver, "*") + "." + function.Name.Name
}
