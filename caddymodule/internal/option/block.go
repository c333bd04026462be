package option

import (
	"fmt"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"

	"github.com/caddylock/caddylock/internal/typo"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// ParseBlock parses the optional block of a directive whose name is the current token. Errors name
// the directive and the line.
func ParseBlock[T any](d *caddyfile.Dispenser, into *T, options []Option[T]) error {
	directive := d.Val()
	if err := ReadBlock(d, into, options); err != nil {
		return d.WrapErr(fmt.Errorf("%s %w", directive, err))
	}
	return nil
}

// ReadBlock is like ParseBlock, but leaves it to the caller to add the name and line to errors.
func ReadBlock[T any](d *caddyfile.Dispenser, into *T, options []Option[T]) error {
	if d.NextArg() {
		return fmt.Errorf("takes no arguments, but has '%s'; %s", d.Val(), adviceForArgument(options))
	}
	seen := make(map[string]bool)
	last := -1
	for nesting := d.Nesting(); d.NextBlock(nesting); {
		name := input.Word(d.Val())
		i := slices.IndexFunc(options, func(o Option[T]) bool { return o.Name == name })
		// A long unknown word after a secret option may be another secret, so do not quote it.
		if i < 0 && last >= 0 && options[last].Secret && len(name) >= MinSecretBytes {
			return fmt.Errorf("has a line after %s that does not start with an option; write all values of %s on one line, or repeat %s before each", options[last].Name, options[last].Name, options[last].Name)
		}
		if i < 0 && typo.IsComment(name) {
			return CommentError(name)
		}
		if i < 0 {
			return fmt.Errorf("has no option '%s'; %s", name, adviceForUnknown(options))
		}
		if seen[name] && !options[i].Repeatable {
			return fmt.Errorf("has the option %s twice; write it once", name)
		}
		seen[name], last = true, i
		marker, _ := Comment(d)
		err := options[i].Read(d, into)
		// A comment is the likely cause of an error. A short marker cannot be a valid secret either.
		if marker != "" && len(marker) < MinSecretBytes && (err != nil || options[i].Secret) {
			err = CommentError(marker)
		}
		if err != nil {
			return fmt.Errorf("option %s %w", name, err)
		}
	}
	return nil
}

// Comment looks for a comment of another language in the rest of the line, without consuming it.
// It returns the comment's first word, or "", and the words after it. To Caddy they are all values.
func Comment(d *caddyfile.Dispenser) (marker string, words []string) {
	for line := *d; line.NextArg(); {
		if !line.Token().Quoted() && typo.IsComment(line.Val()) {
			return line.Val(), line.RemainingArgs()
		}
	}
	return "", nil
}

// CommentError returns the error for a line with a marker that [Comment] found.
func CommentError(marker string) error {
	return fmt.Errorf("has '%s', which does not make a comment in a Caddyfile; start a comment with #", marker)
}

// NoBlock returns an error if a block follows. instead is the line that the error suggests.
func NoBlock(d *caddyfile.Dispenser, instead string) error {
	if d.NextBlock(d.Nesting()) {
		return fmt.Errorf("takes no block; write '%s'", instead)
	}
	return nil
}

func adviceForArgument[T any](options []Option[T]) string {
	if len(options) == 0 {
		return "write nothing after it"
	}
	return "put its options inside a block, { … }"
}

func adviceForUnknown[T any](options []Option[T]) string {
	if len(options) == 0 {
		return "write it without a block"
	}
	names := make([]string, len(options))
	for i, o := range options {
		names[i] = o.Name
	}
	return "write one of " + strings.Join(names, ", ")
}
