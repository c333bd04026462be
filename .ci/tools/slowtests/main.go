// Slowtests prints a pattern for "go test -run". It matches the tests in the given folders that the quick
// tier skips or shortens:
//
//	slowtests FOLDER...
//
// Such a test asks package effort about the tier, itself or through other declarations of its folder. The
// search goes by names, so it can select too many tests, but never too few.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// users has, for each name, the top-level declarations that mention it.
type users map[string][]string

func main() {
	var tests []string
	for _, folder := range os.Args[1:] {
		found, err := slowTests(folder)
		if err != nil {
			fmt.Fprintln(os.Stderr, "slowtests:", err)
			os.Exit(1)
		}
		tests = append(tests, found...)
	}
	slices.Sort(tests)
	fmt.Printf("^(%s)$\n", strings.Join(slices.Compact(tests), "|"))
}

func slowTests(folder string) ([]string, error) {
	files, err := filepath.Glob(filepath.Join(folder, "*_test.go"))
	if err != nil {
		return nil, err
	}
	u := users{}
	var tests []string
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		tests = append(tests, u.addFile(file)...)
	}

	slow := u.reach("SkipIfQuick", "Quick")
	if !slow["TestMain"] {
		tests = slices.DeleteFunc(tests, func(test string) bool { return !slow[test] })
	}
	if len(tests) == 0 {
		return nil, fmt.Errorf("no test in %s asks about the tier", folder)
	}
	return tests, nil
}

// addFile adds the functions and variables of a file, and returns the names that "go test" can run.
func (u users) addFile(file *ast.File) (tests []string) {
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			name := node.Name.Name
			u.add(name, node)
			if strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz") || strings.HasPrefix(name, "Example") {
				tests = append(tests, name)
			}
			return false
		case *ast.ValueSpec:
			for _, name := range node.Names {
				u.add(name.Name, node)
			}
			return false
		}
		return true
	})
	return tests
}

func (u users) add(user string, declaration ast.Node) {
	for node := range ast.Preorder(declaration) {
		if used, ok := node.(*ast.Ident); ok {
			u[used.Name] = append(u[used.Name], user)
		}
	}
}

// reach returns the names, and all declarations that lead to one of them.
func (u users) reach(names ...string) map[string]bool {
	reached := map[string]bool{}
	for len(names) > 0 {
		name := names[0]
		names = names[1:]
		if !reached[name] {
			reached[name] = true
			names = append(names, u[name]...)
		}
	}
	return reached
}
