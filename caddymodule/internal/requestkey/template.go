// Package requestkey makes lock keys from HTTP requests, whose values come from strangers.
//
// A template such as account/{http.auth.user.id} begins with fixed text, so all its keys have that
// prefix. Different values never give the same key, because each value is escaped or hashed.
package requestkey

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
)

// maxKey decides which keys are shortened. It must never change, or the proxies of two releases would
// lock different keys for one request.
const maxKey = 1018

// Template is a parsed key with placeholders.
type Template struct {
	prefix string
	fields []field
}

// field is a placeholder that depends on the request, and the fixed text after it.
type field struct {
	name, after string
	// separator is the byte of after that marks the end of the value, so the value must not contain
	// it. It is 0 in the last field.
	separator byte
	// hashed puts a digest of the value in the key. isHost reports whether the value is a host name.
	hashed, isHost bool
}

// credentialName matches the names of placeholders that usually carry credentials. Keys appear in lists, logs and
// the journal, so they get only a digest of those. A change here makes old and new proxies use different keys.
var credentialName = regexp.MustCompile(`(?i)authorization|cookie|token|secret|passw|session|jwt|(api|auth|access|subscription)[-_]?key`)

// hostName matches the names of placeholders that carry a host name, or a part of one.
var hostName = regexp.MustCompile(`^http\.request\.(host|hostport|host\.labels\..*|tls\.server_name|header\.(?i:(x-forwarded-)?host))$`)

// syntax matches an escaped brace, a placeholder, or a stray brace.
var syntax = regexp.MustCompile(`\\[{}]|\{[^{}]+\}|[{}]`)

// Parse parses a template, and expands the placeholders that are the same for all requests. Keys
// contain a digest of each credential, and with hash of each value. Errors are sentences without a subject.
func Parse(text string, hash bool) (*Template, error) {
	t := new(Template)
	done := 0
	for _, span := range syntax.FindAllStringIndex(text, -1) {
		t.addText(text[done:span[0]])
		if err := t.addToken(text[span[0]:span[1]]); err != nil {
			return nil, err
		}
		done = span[1]
	}
	t.addText(text[done:])
	for i := range t.fields {
		f := &t.fields[i]
		f.hashed = hash || credentialName.MatchString(f.name)
		f.isHost = hostName.MatchString(f.name)
	}
	if err := t.findSeparators(); err != nil {
		return nil, err
	}
	return t, t.check()
}

func (t *Template) addText(text string) {
	if len(t.fields) == 0 {
		t.prefix += text
	} else {
		t.fields[len(t.fields)-1].after += text
	}
}

// addToken adds a match of syntax.
func (t *Template) addToken(token string) error {
	if token[0] == '\\' {
		t.addText(token[1:])
		return nil
	}
	name := strings.Trim(token, "{}")
	switch family, _, _ := strings.Cut(name, "."); {
	case name == "":
		return fmt.Errorf(`has a %s that belongs to no placeholder; write \%[1]s for a literal brace`, token)
	case family == "env", family == "file", family == "system":
		value, _ := caddy.NewReplacer().GetString(name)
		if value = strings.TrimSpace(value); value == "" {
			return fmt.Errorf("has %s, which is empty or unknown; set it, or remove it", token)
		}
		t.addText(value)
	case isMisspelled(name):
		return fmt.Errorf("has %s, which is not a placeholder; write one such as {http.request.header.X-Tenant}", token)
	default:
		t.fields = append(t.fields, field{name: name})
	}
	return nil
}

// isMisspelled reports whether no request can have the placeholder. Handlers may define any name
// outside http.request.
func isMisspelled(name string) bool {
	if strings.TrimSpace(name) != name {
		return true
	}
	if !strings.HasPrefix(name, "http.request.") {
		return false
	}
	ctx := context.WithValue(context.Background(), http.LocalAddrContextKey, new(net.TCPAddr))
	repl := caddy.NewReplacer()
	caddyhttp.PrepareRequest((&http.Request{URL: new(url.URL)}).WithContext(ctx), repl, nil, new(caddyhttp.Server))
	_, known := repl.Get(name)
	return !known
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
	below := &Template{prefix: t.prefix, fields: slices.Clone(t.fields)}
	below.addText("/")
	below.fields = append(below.fields, field{})
	return below
}

// String returns the template, with the placeholders that depend on the request.
func (t *Template) String() string {
	var text strings.Builder
	text.WriteString(t.prefix)
	for _, f := range t.fields {
		text.WriteString("{" + f.name + "}" + f.after)
	}
	return text.String()
}
