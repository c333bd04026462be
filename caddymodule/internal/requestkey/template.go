// Package requestkey makes lock keys and notes from HTTP requests, whose values come from strangers.
//
// A template such as account/{http.auth.user.id} begins with fixed text, so all its keys have that
// prefix. Different values never give the same key, because each value is escaped or hashed.
package requestkey

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
)

// maxKey decides which keys are shortened. It must never change, or the proxies of two releases would
// lock different keys for one request.
const maxKey = 1018

// Template is a parsed key with placeholders.
type Template struct{ pattern }

// Parse parses a template, and expands the placeholders that are the same for all requests. Errors are
// sentences without a subject.
func Parse(text string, hashing Hashing) (*Template, error) {
	t := new(Template)
	if err := t.parse(text); err != nil {
		return nil, err
	}
	if err := t.findSeparators(); err != nil {
		return nil, err
	}
	if err := t.check(); err != nil {
		return nil, err
	}
	return t, t.applyHashing(hashing)
}

func (t *Template) findSeparators() error {
	for i := range len(t.fields) - 1 {
		f := &t.fields[i]
		at := strings.IndexFunc(f.after, func(r rune) bool { return r < 0x80 && r != '%' && !isAlphanumeric(r) })
		if at < 0 {
			return fmt.Errorf("has no separator between {%s} and {%s}; put a / between them", f.name, t.fields[i+1].name)
		}
		f.separator = f.after[at]
	}
	return nil
}

func (t *Template) check() error {
	switch sample := t.Sample(); {
	case sample == "":
		return errors.New("is empty; write a name such as gpu")
	case t.prefix == "":
		return fmt.Errorf("begins with a placeholder, so callers could name any key; begin it with fixed text, as in user/{%s}", t.fields[0].name)
	case strings.ContainsAny(sample, "\x00\r\n"):
		return errors.New("has a line break or a NUL; remove it")
	case len(sample) > maxKey:
		return fmt.Errorf("needs %d bytes; shorten it to %d", len(sample), maxKey)
	}
	return nil
}

// Sample returns a key of the template. Every request can get a key that is no longer than it.
func (t *Template) Sample() string { return t.join(make([]string, len(t.fields)), appendShortened) }

// Example returns the key of a request whose values are all x.
func (t *Template) Example() string {
	return t.join(slices.Repeat([]string{"x"}, len(t.fields)), appendEscaped)
}

// Varies reports whether the key depends on the request.
func (t *Template) Varies() bool { return len(t.fields) > 0 }

// UsesPath reports whether the key depends on the request's path, as rewrites leave it.
func (t *Template) UsesPath() bool { return slices.ContainsFunc(t.fields, field.usesPath) }

func (f field) usesPath() bool {
	return f.name == "http.request.uri" || strings.HasPrefix(f.name, "http.request.uri.path")
}

// PathValues returns what the key takes from the path of a request, as one text.
func (t *Template) PathValues(repl *caddy.Replacer) string {
	var values []string
	for _, f := range t.fields {
		if f.usesPath() {
			value, _ := repl.GetString(f.name)
			values = append(values, value)
		}
	}
	return strings.Join(values, "\n")
}

// Covers reports whether the template varies and key has its prefix.
func (t *Template) Covers(key string) bool {
	return t.Varies() && len(key) > len(t.prefix) && strings.HasPrefix(key, t.prefix)
}

// Pattern returns the key or prefix of an access rule for key and the template's other keys.
func (t *Template) Pattern(key string) string {
	if t.Varies() {
		return t.prefix + "*"
	}
	return key
}

// Below returns a template that covers the keys which add a slash and any name to a key of t.
func (t *Template) Below() *Template {
	below := &Template{pattern{t.prefix, slices.Clone(t.fields)}}
	below.addText("/")
	below.fields = append(below.fields, field{})
	return below
}

// String returns the template, with the placeholders that depend on the request.
func (t *Template) String() string {
	var text strings.Builder
	text.WriteString(t.prefix)
	for _, f := range t.fields {
		text.WriteString(f.String() + f.after)
	}
	return text.String()
}
