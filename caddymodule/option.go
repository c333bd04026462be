package caddymodule

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// option is what a line of a block can set in a T. No error of an option shows a
// value that could be a secret.
type option[T any] struct {
	name string
	// addsUp says that the option may be on several lines.
	addsUp bool
	// secret says that its values are not to be shown.
	secret bool
	// read reads what comes after the name. Its error goes on from the name.
	read func(d *caddyfile.Dispenser, into *T) error
}

// errKind says that a value is not of its option's kind, and nothing more.
var errKind = errors.New("invalid value")

func unlessKind(is bool) error {
	if is {
		return nil
	}
	return errKind
}

// valueOption takes one value. kind says what the value is one of, and set returns an
// error if it is not: errKind, or a sentence about the value.
func valueOption[T any](name, kind, example string, set func(into *T, value string) error) option[T] {
	read := func(d *caddyfile.Dispenser, into *T) error {
		if !d.NextArg() {
			return fmt.Errorf("has no value; write %s, such as '%s %s'", kind, name, example)
		}
		value := d.Val()
		// This comes first: what is wrong with "24 h" is not that 24 has no unit.
		if d.NextArg() {
			return fmt.Errorf("takes one value, but also has '%s'; write one value without spaces", d.Val())
		}
		switch err := set(into, value); {
		case errors.Is(err, errKind):
			return fmt.Errorf("cannot be '%s'; write %s, such as '%s %s', or leave it out", value, kind, name, example)
		case err != nil:
			return fmt.Errorf("cannot be '%s': %w", value, err)
		}
		return noBlock(d, name+" "+value)
	}
	return option[T]{name: name, read: read}
}

func durationOption[T any](name, example string, field func(*T) *caddy.Duration) option[T] {
	return valueOption(name, "a duration above 0", example, func(into *T, value string) error {
		d, err := input.Duration(value)
		if err != nil {
			return err
		}
		// In JSON, what is less would look like a number whose unit was forgotten.
		*field(into) = caddy.Duration(max(d, time.Millisecond))
		return unlessKind(d > 0)
	})
}

func numberOption[T any](name, example string, field func(*T) *int) option[T] {
	return valueOption(name, "a whole number above 0", example, func(into *T, value string) error {
		n, err := strconv.Atoi(input.Word(value))
		*field(into) = n
		return unlessKind(err == nil && n > 0)
	})
}

func textOption[T any](name, kind, example string, field func(*T) *string) option[T] {
	return valueOption(name, kind, example, func(into *T, value string) error {
		*field(into) = input.Word(value)
		return unlessKind(*field(into) != "")
	})
}

func wordOption[T any](name string, words []string, field func(*T) *string) option[T] {
	return valueOption(name, strings.Join(words, " or "), words[0], func(into *T, value string) error {
		*field(into) = input.Word(value)
		return unlessKind(slices.Contains(words, *field(into)))
	})
}

// listOption takes one or more values.
func listOption[T any](name, kind, example string, field func(*T) *[]string) option[T] {
	read := func(d *caddyfile.Dispenser, into *T) error {
		values := d.RemainingArgs()
		if len(values) == 0 {
			return fmt.Errorf("has no value; write %s, such as '%s %s'", kind, name, example)
		}
		*field(into) = append(*field(into), values...)
		return noBlock(d, name+" "+example)
	}
	return option[T]{name: name, addsUp: true, read: read}
}

// secretOption is a listOption whose values are not to be shown.
func secretOption[T any](name, kind, example string, field func(*T) *[]string) option[T] {
	o := listOption(name, kind, example, field)
	o.secret = true
	return o
}

// flagOption takes no value.
func flagOption[T any](name string, field func(*T) *bool) option[T] {
	read := func(d *caddyfile.Dispenser, into *T) error {
		if d.NextArg() {
			return fmt.Errorf("takes no value, but has '%s'; write it alone, or leave it out", d.Val())
		}
		*field(into) = true
		return noBlock(d, name)
	}
	return option[T]{name: name, read: read}
}

// blockOption takes a block of options, or nothing.
func blockOption[T, B any](name string, options []option[B], field func(*T) **B) option[T] {
	read := func(d *caddyfile.Dispenser, into *T) error {
		*field(into) = new(B)
		return readBlock(d, *field(into), options)
	}
	return option[T]{name: name, read: read}
}

func noBlock(d *caddyfile.Dispenser, instead string) error {
	if d.NextBlock(d.Nesting()) {
		return fmt.Errorf("takes no block; write '%s'", instead)
	}
	return nil
}

// parseBlock reads the rest of a directive whose name was consumed: a block of
// options, or nothing.
func parseBlock[T any](d *caddyfile.Dispenser, into *T, options []option[T]) error {
	directive := d.Val()
	if err := readBlock(d, into, options); err != nil {
		return d.WrapErr(fmt.Errorf("%s %w", directive, err))
	}
	return nil
}

// readBlock is parseBlock with an error that goes on from the name.
func readBlock[T any](d *caddyfile.Dispenser, into *T, options []option[T]) error {
	if d.NextArg() {
		return fmt.Errorf("takes no arguments, but has '%s'; %s", d.Val(), whereToWrite(options))
	}
	seen := make(map[string]bool)
	last := -1
	for nesting := d.Nesting(); d.NextBlock(nesting); {
		name := input.Word(d.Val())
		i := slices.IndexFunc(options, func(o option[T]) bool { return o.name == name })
		if i < 0 && last >= 0 && options[last].secret && len(name) >= leastSecret {
			return fmt.Errorf("has a line after %s that does not start with an option; write all values of %s on one line, or repeat %s before each", options[last].name, options[last].name, options[last].name)
		}
		if i < 0 {
			return fmt.Errorf("has no option '%s'; %s", name, whatToWrite(options))
		}
		if seen[name] && !options[i].addsUp {
			return fmt.Errorf("has the option %s twice; write it once", name)
		}
		seen[name], last = true, i
		if err := options[i].read(d, into); err != nil {
			return fmt.Errorf("option %s %w", name, err)
		}
	}
	return nil
}

func whereToWrite[T any](options []option[T]) string {
	if len(options) == 0 {
		return "write nothing after it"
	}
	return "put its options inside a block, { … }"
}

func whatToWrite[T any](options []option[T]) string {
	if len(options) == 0 {
		return "write it without a block"
	}
	names := make([]string, len(options))
	for i, o := range options {
		names[i] = o.name
	}
	return "write one of " + strings.Join(names, ", ")
}
