package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"slices"
	"strings"
)

// branch is one way through a function: its body, either outcome of an if, a case, no case of a
// switch, the body of a loop, or a function literal.
type branch struct {
	// name is the function and the source text, so it stays the same when the code moves.
	name string
	file string
	line int
	ran  count
	// shadowed reports whether the code that leads to the branch never ran either.
	shadowed bool
}

// sourceFiles returns the files that match the patterns, without tests.
func sourceFiles(repository fs.FS, patterns []string) ([]string, error) {
	var files []string
	for _, pattern := range patterns {
		matches, err := fs.Glob(repository, pattern)
		if err != nil || len(matches) == 0 {
			return nil, fmt.Errorf("no file matches %s: if the code has moved, update the scope in main.go", pattern)
		}
		files = append(files, matches...)
	}
	return slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") }), nil
}

// findBranches returns the branches of the files in source order. They come from the syntax tree,
// because Go releases differ in how they cut a function into coverage blocks.
func findBranches(repository fs.FS, files []string, counted profile) ([]branch, error) {
	f := finder{positions: token.NewFileSet(), counted: counted, named: map[string]int{}}
	for _, file := range files {
		source, err := fs.ReadFile(repository, file)
		if err != nil {
			return nil, err
		}
		tree, err := parser.ParseFile(f.positions, file, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		f.source = source
		for _, decl := range tree.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && fn.Body != nil {
				f.walkFunction(fn)
			}
		}
	}
	return f.found, nil
}

// finder collects branches.
type finder struct {
	positions *token.FileSet
	counted   profile
	// source and function are the file and the function being walked.
	source   []byte
	function string
	// named counts the branches of each name.
	named map[string]int
	found []branch
}

func (f *finder) walkFunction(fn *ast.FuncDecl) {
	f.function = fn.Name.Name
	if fn.Recv != nil {
		receiver := fn.Recv.List[0].Type
		f.function = strings.TrimPrefix(f.text(receiver.Pos(), receiver.End()), "*") + "." + f.function
	}
	f.add("called", fn.Pos(), f.entered(fn.Body.Lbrace, fn.Body.List), count{1})
	ast.Inspect(fn.Body, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.IfStmt:
			f.addIf(n)
		case *ast.SwitchStmt:
			f.addCases(n, n.Body)
		case *ast.TypeSwitchStmt:
			f.addCases(n, n.Body)
		case *ast.SelectStmt:
			f.addCases(n, n.Body)
		case *ast.ForStmt:
			f.addBody(n, n.Body)
		case *ast.RangeStmt:
			f.addBody(n, n.Body)
		case *ast.FuncLit:
			f.addBody(n, n.Body)
		}
		return true
	})
}

// addIf adds both outcomes. Go has no counter for a missing else, so that count is a difference.
func (f *finder) addIf(n *ast.IfStmt) {
	reached, taken := f.at(n.Pos()), f.entered(n.Body.Lbrace, n.Body.List)
	condition := f.text(n.Pos()+token.Pos(len("if")), n.Body.Lbrace)
	f.add("if "+condition, n.Pos(), taken, reached)
	f.add("unless "+condition, n.Pos(), reached.minus(taken), reached)
}

// addCases adds each case, and for a switch without a default the outcome that no case matches.
func (f *finder) addCases(n ast.Stmt, body *ast.BlockStmt) {
	reached := f.at(n.Pos())
	unmatched, exhaustive := reached, false
	for _, clause := range body.List {
		var colon token.Pos
		var statements []ast.Stmt
		switch c := clause.(type) {
		case *ast.CaseClause:
			colon, statements, exhaustive = c.Colon, c.Body, exhaustive || c.List == nil
		case *ast.CommClause:
			colon, statements, exhaustive = c.Colon, c.Body, true
		}
		taken := f.entered(colon, statements)
		unmatched = unmatched.minus(taken)
		f.add(f.text(clause.Pos(), colon), clause.Pos(), taken, reached)
	}
	if !exhaustive {
		f.add("no case of "+f.text(n.Pos(), body.Lbrace), n.Pos(), unmatched, reached)
	}
}

func (f *finder) addBody(n ast.Node, body *ast.BlockStmt) {
	f.add(f.text(n.Pos(), body.Lbrace), n.Pos(), f.entered(body.Lbrace, body.List), f.at(n.Pos()))
}

// add adds a branch. reached is the count of the statement that it belongs to.
func (f *finder) add(text string, pos token.Pos, ran, reached count) {
	name := f.function + ": " + text
	if f.named[name]++; f.named[name] > 1 {
		name = fmt.Sprintf("%s #%d", name, f.named[name])
	}
	at := f.positions.Position(pos)
	f.found = append(f.found, branch{name: name, file: at.Filename, line: at.Line, ran: ran, shadowed: reached.total() == 0})
}

// entered returns the count of the statements that follow an opening brace or a colon.
func (f *finder) entered(opening token.Pos, statements []ast.Stmt) count {
	if len(statements) == 0 {
		return f.at(opening + 1)
	}
	return f.at(statements[0].Pos())
}

func (f *finder) at(pos token.Pos) count {
	at := f.positions.Position(pos)
	return f.counted.at(at.Filename, point{at.Line, at.Column})
}

// text returns a piece of the source as one line.
func (f *finder) text(from, to token.Pos) string {
	piece := f.source[f.positions.Position(from).Offset:f.positions.Position(to).Offset]
	return strings.Join(strings.Fields(string(piece)), " ")
}
