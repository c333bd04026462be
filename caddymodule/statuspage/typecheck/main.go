// Typecheck prints the API's responses as TypeScript declarations. It derives them from the Go types
// that the server encodes. check.sh has the compiler read the page's scripts against them.
package main

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// Routes has the response to each GET of the page, under the route's path.
type Routes struct {
	Status        adminapi.Status        `json:"status"`
	Browse        api.Directory          `json:"browse"`
	Keys          adminapi.Page          `json:"keys"`
	Key           adminapi.Detail        `json:"keys/"`
	Contended     adminapi.Contended     `json:"contended"`
	Pools         adminapi.Pools         `json:"pools"`
	Denials       adminapi.Denials       `json:"denials"`
	History       adminapi.History       `json:"history"`
	MostContended adminapi.MostContended `json:"history/contended"`
	Series        adminapi.Series        `json:"history/series"`
}

func main() {
	all := declarations{}
	for _, root := range []any{Routes{}, adminapi.Event{}, adminapi.Released{}} {
		all.typeOf(reflect.TypeOf(root))
	}

	fmt.Println("declare namespace api {")
	fmt.Println("type AllOrNone<T> = T | { [Field in keyof T]?: undefined };")
	for _, name := range slices.Sorted(maps.Keys(all)) {
		fmt.Printf("type %s = %s;\n", name, all[name])
	}
	fmt.Println("}")
}

// declarations has the TypeScript type of each Go struct, by name.
type declarations map[string]string

// typeOf returns the type of t's JSON, and declares the structs in it.
func (d declarations) typeOf(t reflect.Type) string {
	switch kind := t.Kind(); {
	case kind == reflect.String, t == reflect.TypeFor[time.Time](), t == reflect.TypeFor[[]byte]():
		return "string"
	case kind == reflect.Bool:
		return "boolean"
	case t.ConvertibleTo(reflect.TypeFor[float64]()):
		return "number"
	case kind == reflect.Pointer:
		return d.typeOf(t.Elem())
	case kind == reflect.Slice:
		return d.typeOf(t.Elem()) + "[]"
	case kind == reflect.Struct:
		if _, isDeclared := d[t.Name()]; !isDeclared {
			d[t.Name()] = "" // The struct may contain itself.
			d[t.Name()] = d.structOf(t)
		}
		return t.Name()
	}
	panic(fmt.Sprintf("typeOf has no case for %s", t))
}

// structOf follows the rules of encoding/json for embedded structs and for tags.
func (d declarations) structOf(t reflect.Type) string {
	var embedded, fields strings.Builder
	for field := range t.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		if !field.IsExported() || name == "-" {
			continue
		}

		value := d.typeOf(field.Type)
		if strings.Contains(options, "string") {
			value = "string"
		}

		isPointer := field.Type.Kind() == reflect.Pointer
		switch {
		case name == "" && isPointer:
			fmt.Fprintf(&embedded, "AllOrNone<%s> & ", value)
		case name == "":
			fmt.Fprintf(&embedded, "%s & ", value)
		case strings.Contains(options, "omit"):
			fmt.Fprintf(&fields, "\t%q?: %s;\n", name, value)
		case isPointer:
			fmt.Fprintf(&fields, "\t%q: %s | null;\n", name, value)
		default:
			fmt.Fprintf(&fields, "\t%q: %s;\n", name, value)
		}
	}
	return embedded.String() + "{\n" + fields.String() + "}"
}
