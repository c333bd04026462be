package goapi

import (
	"fmt"
	"go/format"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// flatNames matches the names that a record declares.
var flatNames = regexp.MustCompile(`\b[A-Za-z][a-z0-9]*(_[a-z][a-z0-9]*)*_\w+`)

// qualifiedName turns Client_fence_Memory into client/fence.Memory.
func qualifiedName(flat string) string {
	last := strings.LastIndex(flat, "_")
	return strings.ToLower(strings.ReplaceAll(flat[:last], "_", "/")) + "." + flat[last+1:]
}

// writer declares objects, and all types of their module that they lead to.
type writer struct {
	strings.Builder
	module  string
	offered []types.Object
	// queue has the objects to declare, including those that are done.
	queue   []types.Object
	imports map[string]bool
}

// declare returns the source of a record.
func declare(module string, offered []types.Object) ([]byte, error) {
	w := &writer{module: module, offered: offered, queue: slices.Clone(offered), imports: map[string]bool{}}
	for i := 0; i < len(w.queue); i++ {
		w.object(w.queue[i])
	}
	imports := strings.Join(slices.Sorted(maps.Keys(w.imports)), "\n")
	return format.Source(fmt.Appendf(nil, "package api\n\nimport (\n%s\n)\n%s", imports, w.String()))
}

func (w *writer) line(format string, args ...any) { _, _ = fmt.Fprintf(w, format+"\n", args...) }

// name returns how the record spells an object, and sees to its declaration or import.
func (w *writer) name(object types.Object) string {
	pkg := object.Pkg()
	dir, own := strings.CutPrefix(pkg.Path(), w.module+"/")
	if !own {
		w.imports[fmt.Sprintf("%q", pkg.Path())] = true
		return pkg.Name() + "." + object.Name()
	}
	if !slices.Contains(w.queue, object) {
		w.queue = append(w.queue, object)
	}
	if slices.Contains(w.offered, object) {
		dir = strings.ToUpper(dir[:1]) + dir[1:]
	}
	return strings.ReplaceAll(dir, "/", "_") + "_" + object.Name()
}

var markedName = regexp.MustCompile(`«(.*?)»\.(\w+)`)

// generatedName matches what the compiler calls an unnamed result of a function that returns from a
// loop over an iterator.
var generatedName = regexp.MustCompile(`#rv\d+`)

// text returns how the record spells a type.
func (w *writer) text(t types.Type) string {
	packages := map[string]*types.Package{}
	text := types.TypeString(t, func(pkg *types.Package) string {
		packages[pkg.Path()] = pkg
		return "«" + pkg.Path() + "»"
	})
	text = generatedName.ReplaceAllString(text, "_")
	return markedName.ReplaceAllStringFunc(text, func(marked string) string {
		parts := markedName.FindStringSubmatch(marked)
		return w.name(packages[parts[1]].Scope().Lookup(parts[2]))
	})
}

func (w *writer) signature(f types.Object) string {
	return strings.TrimPrefix(w.text(f.Type()), "func")
}

func (w *writer) object(object types.Object) {
	name := w.name(object)
	switch object := object.(type) {
	case *types.Const:
		kind := w.text(object.Type())
		if strings.HasPrefix(kind, "untyped ") {
			kind = ""
		}
		w.line("const %s %s = %s", name, kind, object.Val().ExactString())
	case *types.Var:
		w.line("var %s %s", name, w.text(object.Type()))
	case *types.Func:
		w.function(name, object)
	case *types.TypeName:
		if object.IsAlias() {
			w.line("type %s = %s", name, w.text(types.Unalias(object.Type())))
		} else {
			w.definedType(name, object.Type())
		}
	}
}

var notInName = regexp.MustCompile(`\W`)

// function declares a function. apidiff does not compare constraints, so a function over a union of
// types becomes a struct, with a field for each instance.
func (w *writer) function(name string, f *types.Func) {
	union := unionOf(f.Signature().TypeParams())
	if union == nil {
		w.line("func %s%s {}", name, w.signature(f))
		return
	}
	w.line("type %s struct {", name)
	for term := range union.Terms() {
		instance, _ := types.Instantiate(nil, f.Type(), []types.Type{term.Type()}, false) // Only validation fails.
		w.line("Of%s %s", notInName.ReplaceAllString(w.text(term.Type()), "X"), w.text(instance))
	}
	w.line("}")
}

// unionOf returns the union that constrains a single type parameter, or nil.
func unionOf(params *types.TypeParamList) (union *types.Union) {
	if params.Len() == 1 {
		for embedded := range params.At(0).Underlying().(*types.Interface).EmbeddedTypes() {
			union, _ = embedded.(*types.Union)
		}
	}
	return union
}

func (w *writer) definedType(name string, t types.Type) {
	if under, ok := t.Underlying().(*types.Struct); ok {
		w.line("type %s struct {", name)
		w.fields(under)
		if !types.Comparable(t) {
			w.line("_ func()")
		}
		w.line("}")
	} else {
		w.line("type %s %s", name, w.text(t.Underlying()))
	}
	for method := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		f := method.Obj()
		if !f.Exported() {
			continue
		}
		receiver := name
		if types.NewMethodSet(t).Lookup(f.Pkg(), f.Name()) == nil {
			receiver = "*" + name
		}
		w.line("func (%s) %s%s", receiver, f.Name(), w.signature(f))
	}
}

// fields declares the exported fields of a struct, including the promoted ones.
func (w *writer) fields(s *types.Struct) {
	for field := range s.Fields() {
		if field.Exported() {
			w.line("%s %s", field.Name(), w.text(field.Type()))
		}
		if inner, ok := field.Type().Underlying().(*types.Struct); ok && field.Embedded() {
			w.fields(inner)
		}
	}
}
