package caddymodule

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// expand expands the placeholders in an option's value. It rejects an empty placeholder, so that a
// forgotten variable does not look like an omitted option.
func expand(repl *caddy.Replacer, optionName, text string) (string, error) {
	return repl.ReplaceFunc(text, func(name string, value any) (any, error) {
		if _, known := repl.Get(name); !known {
			// Do not quote the name, which could be part of a secret.
			return nil, fmt.Errorf(`%s has an unknown placeholder; use one such as {env.NAME}, or \{ for a literal brace`, optionName)
		}
		if caddy.ToString(value) == "" {
			return nil, emptyPlaceholder(optionName, name)
		}
		return value, nil
	})
}

func emptyPlaceholder(optionName, name string) error {
	if path, ok := strings.CutPrefix(name, "file."); ok {
		return fmt.Errorf("%s has {%s}, but the file %s is empty or cannot be read by caddy", optionName, name, path)
	}
	return fmt.Errorf("%s has {%s}, which is empty; set it in caddy's environment, or remove it", optionName, name)
}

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
			err = emptyPlaceholder("a key that", name)
		}
		return value
	})
	return key, err
}
