package option

import (
	"fmt"
	"strings"

	"github.com/caddyserver/caddy/v2"
)

// Expand expands the placeholders in an option's value. It rejects an empty placeholder, so that a
// forgotten variable does not look like an omitted option.
func Expand(repl *caddy.Replacer, optionName, text string) (string, error) {
	return repl.ReplaceFunc(text, func(name string, value any) (any, error) {
		if _, known := repl.Get(name); !known {
			// Do not quote the name, which could be part of a secret.
			return nil, fmt.Errorf(`%s has an unknown placeholder; use one such as {env.NAME}, or \{ for a literal brace`, optionName)
		}
		if caddy.ToString(value) == "" {
			return nil, EmptyPlaceholder(optionName, name)
		}
		return value, nil
	})
}

// EmptyPlaceholder returns the error for an option whose placeholder has no value.
func EmptyPlaceholder(optionName, name string) error {
	if path, ok := strings.CutPrefix(name, "file."); ok {
		return fmt.Errorf("%s has {%s}, but the file %s is empty or cannot be read by caddy", optionName, name, path)
	}
	return fmt.Errorf("%s has {%s}, which is empty; set it in caddy's environment, or remove it", optionName, name)
}
