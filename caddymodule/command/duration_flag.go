package command

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// durationValue is a duration flag with a minimum.
type durationValue struct {
	value   *time.Duration
	minimum time.Duration
	// zero, if set, is the error message for a value of 0.
	zero string
}

var _ pflag.Value = (*durationValue)(nil)

func (d *durationValue) Type() string { return "duration" }

// String returns "" for 0, so that --help shows no default.
func (d *durationValue) String() string {
	if d.value == nil || *d.value == 0 {
		return ""
	}
	return d.value.String()
}

func (d *durationValue) Set(text string) error {
	value, err := input.Duration(text)
	switch {
	case err != nil:
		return err
	case value == 0 && d.zero != "":
		return errors.New(d.zero)
	case value < 0:
		return errors.New("it must not be negative")
	case value < d.minimum:
		return fmt.Errorf("it must be at least %s", d.minimum)
	}
	*d.value = value
	return nil
}
