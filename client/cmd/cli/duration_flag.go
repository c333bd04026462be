package cli

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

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
		return fmt.Errorf("it must be at least %s", d.Minimum)
	}
	*d.Value = value
	return nil
}
