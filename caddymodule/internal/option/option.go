package option

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/dustin/go-humanize"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// Option describes one line of a Caddyfile block that configures a T.
type Option[T any] struct {
	Name string
	// Repeatable allows the option on several lines.
	Repeatable bool
	// Secret marks values that errors must not quote, even if one is misplaced on the next line.
	Secret bool
	// Read parses the tokens after the name. The caller prefixes errors with the name.
	Read func(d *caddyfile.Dispenser, into *T) error
}

// MinSecretBytes is the minimum length of a secret. An eavesdropper on a peer handshake could
// brute-force a shorter one.
const MinSecretBytes = 16

// errInvalid rejects a value without a specific reason.
var errInvalid = errors.New("invalid value")

func invalidUnless(ok bool) error {
	if ok {
		return nil
	}
	return errInvalid
}

// Value returns an option with one value. kind describes valid values in errors. set rejects a
// value with errInvalid or with a more specific error.
func Value[T any](name, kind, example string, set func(into *T, value string) error) Option[T] {
	read := func(d *caddyfile.Dispenser, into *T) error {
		if !d.NextArg() {
			return fmt.Errorf("has no value; write %s, such as '%s %s'", kind, name, example)
		}
		value := d.Val()
		// Check this first, so that the error for "24 h" is about the space and not a missing unit.
		if d.NextArg() {
			return fmt.Errorf("takes one value, but also has '%s'; write one value without spaces", d.Val())
		}
		switch err := set(into, value); {
		case errors.Is(err, errInvalid):
			return fmt.Errorf("cannot be '%s'; write %s, such as '%s %s', or leave it out", value, kind, name, example)
		case err != nil:
			return fmt.Errorf("cannot be '%s': %w", value, err)
		}
		return NoBlock(d, name+" "+value)
	}
	return Option[T]{Name: name, Read: read}
}

// Duration returns an option that takes a positive duration.
func Duration[T any](name, example string, field func(*T) *caddy.Duration) Option[T] {
	return Value(name, "a duration above 0", example, func(into *T, value string) error {
		d, err := input.Duration(value)
		if err != nil {
			return err
		}
		// Round up, because DecodeJSON rejects less than a millisecond as a forgotten unit.
		*field(into) = caddy.Duration(max(d, time.Millisecond))
		return invalidUnless(d > 0)
	})
}

// Number returns an option that takes a positive integer.
func Number[T any](name, example string, field func(*T) *int) Option[T] {
	return Value(name, "a whole number above 0", example, func(into *T, value string) error {
		n, err := input.Number(value)
		if err != nil && !errors.Is(err, input.ErrNoNumber) {
			return err
		}
		*field(into) = n
		return invalidUnless(err == nil && n > 0)
	})
}

// Size returns an option that takes a positive number of bytes, such as 512, 10MB or 1GiB.
func Size[T any](name, example string, field func(*T) *int64) Option[T] {
	return Value(name, "a size above 0", example, func(into *T, value string) error {
		n, err := parseSize(value)
		if err != nil && !errors.Is(err, errNoSize) {
			return err
		}
		*field(into) = n
		return invalidUnless(err == nil && n > 0)
	})
}

var errNoSize = errors.New("expected a size, such as 512KiB or 10MB")

// parseSize parses a whole number of bytes, or a number with a unit.
func parseSize(text string) (int64, error) {
	text = input.Word(text)
	n, err := input.Number(text)
	switch hasUnit := strings.TrimRightFunc(text, unicode.IsLetter) != text; {
	case err == nil:
		return int64(n), nil
	case !hasUnit && errors.Is(err, input.ErrNoNumber):
		return 0, errNoSize
	case !hasUnit:
		return 0, err
	case strings.Contains(text, ","): // ParseBytes would read 1,5MB as 15MB.
		return 0, input.CommaError(text)
	}
	size, err := humanize.ParseBytes(text)
	if err != nil || size > math.MaxInt64 {
		return 0, errNoSize
	}
	return int64(size), nil
}

// Text returns an option that takes one non-empty value, which errors describe as kind.
func Text[T any](name, kind, example string, field func(*T) *string) Option[T] {
	return Value(name, kind, example, func(into *T, value string) error {
		*field(into) = input.Word(value)
		return invalidUnless(*field(into) != "")
	})
}

// Enum returns an option that takes one of the given words.
func Enum[T any](name string, words []string, field func(*T) *string) Option[T] {
	return Value(name, alternatives(words), words[0], func(into *T, value string) error {
		*field(into) = input.Word(value)
		return invalidUnless(slices.Contains(words, *field(into)))
	})
}

// Choice returns the index of an [Enum] option's value, which JSON may have set to any text. An empty
// value selects the first word.
func Choice(name, value string, words []string) (int, error) {
	if i := slices.Index(words, cmp.Or(input.Word(value), words[0])); i >= 0 {
		return i, nil
	}
	return 0, fmt.Errorf("%s is '%s'; write %s", name, value, alternatives(words))
}

// alternatives joins two or more words as "a, b or c".
func alternatives(words []string) string {
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// List returns a repeatable option that takes one or more values.
func List[T any](name, kind, example string, field func(*T) *[]string) Option[T] {
	read := func(d *caddyfile.Dispenser, into *T) error {
		values := d.RemainingArgs()
		if len(values) == 0 {
			return fmt.Errorf("has no value; write %s, such as '%s %s'", kind, name, example)
		}
		*field(into) = append(*field(into), values...)
		return NoBlock(d, name+" "+example)
	}
	return Option[T]{Name: name, Repeatable: true, Read: read}
}

// SecretList is like List for values that errors must not quote.
func SecretList[T any](name, kind, example string, field func(*T) *[]string) Option[T] {
	o := List(name, kind, example, field)
	o.Secret = true
	return o
}

// Flag returns an option that takes no value.
func Flag[T any](name string, field func(*T) *bool) Option[T] {
	read := func(d *caddyfile.Dispenser, into *T) error {
		if d.NextArg() {
			return fmt.Errorf("takes no value, but has '%s'; write it alone, or leave it out", d.Val())
		}
		*field(into) = true
		return NoBlock(d, name)
	}
	return Option[T]{Name: name, Read: read}
}

// Block returns an option that takes an optional nested block.
func Block[T, B any](name string, options []Option[B], field func(*T) **B) Option[T] {
	read := func(d *caddyfile.Dispenser, into *T) error {
		*field(into) = new(B)
		return ReadBlock(d, *field(into), options)
	}
	return Option[T]{Name: name, Read: read}
}
