// Package goapi records the API of a module's packages, and compares the module with such a record.
//
// The judge is apidiff. It follows renamed types only within one package, and looks into no other.
// But many public types here are aliases, and their targets may move. So a record declares the API
// as a single Go package, with the path in each name: Client_fence_Memory stands for Memory in
// client/fence. A name in lower case is a type that users can reach, but whose name may change.
package goapi

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/exp/apidiff"
)

// Module is a compiled module.
type Module struct {
	path     string
	importer types.Importer
}

// Load compiles the packages of the module in dir that match the patterns.
func Load(dir string, patterns ...string) (*Module, error) {
	path, err := goList(dir, "-m")
	if err != nil {
		return nil, err
	}
	list, err := goList(dir, append([]string{"-deps", "-export", "-f={{.ImportPath}} {{.Export}}"}, patterns...)...)
	if err != nil {
		return nil, err
	}
	exports := map[string]string{}
	for line := range strings.SplitSeq(list, "\n") {
		pkg, file, _ := strings.Cut(line, " ")
		exports[pkg] = file
	}
	open := func(pkg string) (io.ReadCloser, error) { return os.Open(exports[pkg]) }
	return &Module{path, importer.ForCompiler(token.NewFileSet(), "gc", open)}, nil
}

func goList(dir string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.Command("go", append([]string{"list"}, args...)...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

// Record returns the record of some packages, such as "client/fence", and of single names, such as
// "replication/role.Role". It leaves out what the module lacks.
func (m *Module) Record(offered []string) ([]byte, error) {
	var objects []types.Object
	for _, entry := range offered {
		dir, only, _ := strings.Cut(entry, ".")
		pkg, err := m.importer.Import(m.path + "/" + dir)
		if err != nil {
			continue
		}
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) && (only == "" || only == name) {
				objects = append(objects, pkg.Scope().Lookup(name))
			}
		}
	}
	return declare(m.path, objects)
}

// Breaks lists the changes since a record that would break a user's program.
func (m *Module) Breaks(record []byte) (breaks []string, err error) {
	old, err := m.check(record)
	if err != nil {
		return nil, fmt.Errorf("reading the record: %w", err)
	}
	var offered []string
	for _, name := range old.Scope().Names() {
		if token.IsExported(name) {
			offered = append(offered, qualifiedName(name))
		}
	}
	source, err := m.Record(offered)
	if err != nil {
		return nil, err
	}
	current, err := m.check(source)
	if err != nil {
		return nil, fmt.Errorf("reading the current API: %w", err)
	}
	for _, change := range apidiff.Changes(old, current).Changes {
		if !change.Compatible {
			breaks = append(breaks, flatNames.ReplaceAllStringFunc(change.Message, qualifiedName))
		}
	}
	return breaks, nil
}

func (m *Module) check(record []byte) (*types.Package, error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "", record, 0)
	if err != nil {
		return nil, err
	}
	config := types.Config{Importer: m.importer, IgnoreFuncBodies: true}
	return config.Check("api", files, []*ast.File{file}, nil)
}
