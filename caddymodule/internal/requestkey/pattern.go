package requestkey

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
)

// pattern is a parsed text with placeholders, of a key or of a note.
type pattern struct {
	prefix string
	fields []field
}

// field is a placeholder that depends on the request, and the fixed text after it.
type field struct {
	name, after string
	// header is the canonical name of the request header that the placeholder reads, and parameter is the name of
	// its query parameter. Either or both are empty.
	header, parameter string
	// isHost reports whether the value is a host name.
	isHost bool

	// Only a key sets the fields below.

	// separator is the byte of after that marks the end of the value, so the value must not contain
	// it. It is 0 in the last field.
	separator byte
	// hashed puts a digest of the value in the key.
	hashed bool
}

// hostName matches the names of placeholders that carry a host name, or a part of one.
var hostName = regexp.MustCompile(`^http\.request\.(host|hostport|host\.labels\..*|tls\.server_name|header\.(?i:(x-forwarded-)?host))$`)

func newField(name string) field {
	f := field{name: name, isHost: hostName.MatchString(name)}
	if header, ok := strings.CutPrefix(name, "http.request.header."); ok {
		f.header = http.CanonicalHeaderKey(header)
	}
	if parameter, ok := strings.CutPrefix(name, "http.request.uri.query."); ok {
		f.parameter = parameter
	}
	return f
}

// String returns the placeholder, with its braces.
func (f field) String() string { return "{" + f.name + "}" }

// isSameAs reports whether both placeholders have the same value. The case of a header's name does not count.
func (f field) isSameAs(other field) bool {
	return f.name == other.name || (f.header != "" && f.header == other.header)
}

// syntax matches an escaped brace, a placeholder, or a stray brace.
var syntax = regexp.MustCompile(`\\[{}]|\{[^{}]+\}|[{}]`)

// parse adds a text, and expands the placeholders that are the same for all requests.
func (p *pattern) parse(text string) error {
	done := 0
	for _, span := range syntax.FindAllStringIndex(text, -1) {
		p.addText(text[done:span[0]])
		if err := p.addToken(text[span[0]:span[1]]); err != nil {
			return err
		}
		done = span[1]
	}
	p.addText(text[done:])
	return nil
}

func (p *pattern) addText(text string) {
	if len(p.fields) == 0 {
		p.prefix += text
	} else {
		p.fields[len(p.fields)-1].after += text
	}
}

// addToken adds a match of syntax.
func (p *pattern) addToken(token string) error {
	if token[0] == '\\' {
		p.addText(token[1:])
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
		p.addText(value)
	case isMisspelled(name):
		return fmt.Errorf("has %s, which is not a placeholder; write one such as {http.request.header.X-Tenant}", token)
	default:
		p.fields = append(p.fields, newField(name))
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
