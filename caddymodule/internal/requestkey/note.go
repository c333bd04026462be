package requestkey

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/internal/notetext"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// Note is a parsed note with placeholders. Unlike a key, it only describes a request, so its values may be
// missing, and are not escaped.
type Note struct{ pattern }

// wholeInput matches the names of placeholders that have the whole query or body, where callers put credentials too.
var wholeInput = regexp.MustCompile(`^http\.request\.((orig_)?uri(\.(prefixed_)?query)?(_escaped)?|body(_base64)?)$`)

// lineBreaks replaces what would end a note, so that one value cannot cut off the others.
var lineBreaks = strings.NewReplacer("\r", "\uFFFD", "\n", "\uFFFD", "\x00", "\uFFFD")

// ParseNote parses a note as [Parse] does a key. It returns nil for an empty text.
func ParseNote(text string) (*Note, error) {
	if text == "" {
		return nil, nil
	}
	n := new(Note)
	if err := n.parse(text); err != nil {
		return nil, err
	}

	fixed := n.prefix
	for _, f := range n.fields {
		if f.isCredential() {
			return nil, fmt.Errorf("has %s, a credential that everyone who may query the key could read; "+
				"write a user's ID instead, such as {http.auth.user.id}", f)
		}
		fixed += f.after
	}
	if err := wire.CheckNote(fixed); err != nil {
		return nil, fmt.Errorf("is invalid: %w", err)
	}
	return n, nil
}

// PossibleSecrets returns the placeholders that may put a credential into the note. n may be nil.
func (n *Note) PossibleSecrets() (placeholders []string) {
	if n == nil {
		return nil
	}
	for _, f := range n.fields {
		if f.mayBeCredential() || wholeInput.MatchString(f.name) {
			placeholders = append(placeholders, f.String())
		}
	}
	return placeholders
}

// Text returns the note of a request. The lock server accepts it, whatever the values are.
func (n *Note) Text(repl *caddy.Replacer) string {
	text := append(make([]byte, 0, 128), n.prefix...)
	for _, f := range n.fields {
		value, _ := repl.Get(f.name)
		if _, failed := value.(error); !failed {
			text = append(text, lineBreaks.Replace(caddy.ToString(value))...)
		}
		text = append(text, f.after...)
	}
	return notetext.Fit(string(text))
}
