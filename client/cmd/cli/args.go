package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// ParseKey accepts a key either literally or in the form that [QuoteKey] prints. It rejects keys
// that the protocol cannot carry.
func ParseKey(arg string) (string, error) {
	key := unquoteKey(arg)
	switch {
	case key == "":
		return "", UsageErrorf("the key is empty")
	case len(key) > wire.MaxKey:
		return "", UsageErrorf("the key is %d bytes long; the limit is %d", len(key), wire.MaxKey)
	case strings.ContainsAny(key, "\x00\r\n"):
		return "", UsageErrorf("the key %q contains a NUL, CR or LF", key)
	}
	return key, nil
}

// unquoteKey reverses [QuoteKey] for a key or a prefix.
func unquoteKey(arg string) string {
	if key, err := strconv.Unquote(arg); err == nil && QuoteKey(key) == arg {
		return key
	}
	return arg
}

// ParseToken parses a fencing token.
func ParseToken(word string) (uint64, error) {
	token, err := strconv.ParseUint(word, 10, 64)
	if err != nil || token == 0 || word[0] == '+' {
		return 0, UsageErrorf("invalid token %q: expected the number that acquire printed", word)
	}
	return token, nil
}

// OneKey reads the argument KEY.
func OneKey(args []string) (string, error) {
	if len(args) != 1 {
		return "", UsageErrorf("expected a key, not %s", Count(len(args), "argument", "arguments"))
	}
	return ParseKey(args[0])
}

// OptionalPrefix reads the argument [PREFIX].
func OptionalPrefix(args []string) (string, error) {
	switch len(args) {
	case 0:
		return "", nil
	case 1:
		return unquoteKey(args[0]), nil
	}
	return "", UsageErrorf("expected one prefix at most, not %d arguments", len(args))
}

// ParseAddress parses the address of a lock server. Its error is a usage error.
func ParseAddress(text string) (string, error) {
	addr, err := input.Address(text)
	if err != nil {
		return "", UsageErrorf("address %w", err)
	}
	return addr, nil
}

// DurationValue is a duration flag with a minimum.
type DurationValue struct {
	Value   *time.Duration
	Minimum time.Duration
	// Zero, if set, is the error message for a value of 0.
	Zero string
}

var _ pflag.Value = (*DurationValue)(nil)

// Type names the value in the help.
func (d *DurationValue) Type() string { return "duration" }

// String returns "" for 0, so that --help shows no default.
func (d *DurationValue) String() string {
	if d.Value == nil || *d.Value == 0 {
		return ""
	}
	return d.Value.String()
}

// Set parses text and checks its range.
func (d *DurationValue) Set(text string) error {
	value, err := input.Duration(text)
	switch {
	case err != nil:
		return err
	case value == 0 && d.Zero != "":
		return errors.New(d.Zero)
	case value < 0:
		return errors.New("it must not be negative")
	case value < d.Minimum:
		return fmt.Errorf("it must be at least %s", durations.Text(d.Minimum))
	}
	*d.Value = value
	return nil
}
