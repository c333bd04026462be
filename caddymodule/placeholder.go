package caddymodule

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

var expand = option.Expand

var placeholderPattern = regexp.MustCompile(`\{[^{}]+\}`)

// expandKey expands the placeholders that Caddy knows and leaves other braces, which are common in
// keys. It rejects an empty placeholder, because {env.PREFIX}* would then match all keys.
func expandKey(repl *caddy.Replacer, text string) (key string, err error) {
	key = placeholderPattern.ReplaceAllStringFunc(text, func(found string) string {
		name := found[1 : len(found)-1]
		value, known := repl.GetString(name)
		if !known {
			return found
		}
		value = strings.Trim(value, "\r\n")
		if stray := input.Stray(value, ","); stray != "" {
			err = fmt.Errorf("'%s', where {%s} has %s in it; set it to a key or key prefix and nothing else", text, name, stray)
		}
		if strings.TrimSpace(value) == "" {
			err = option.EmptyPlaceholder("a key that", name)
		}
		return value
	})
	return key, err
}
