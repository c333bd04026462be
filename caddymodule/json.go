package caddymodule

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// UnmarshalJSON reads durations as a Caddyfile has them. A bare number is one of
// nanoseconds, as everywhere in Caddy's JSON; one below a millisecond is refused, because
// its unit was forgotten.
func (a *App) UnmarshalJSON(data []byte) error {
	type plain App // has no UnmarshalJSON
	return unmarshalOptions(data, (*plain)(a))
}

// UnmarshalJSON reads durations as [App.UnmarshalJSON] does.
func (g *Guard) UnmarshalJSON(data []byte) error {
	type plain Guard
	return unmarshalOptions(data, (*plain)(g))
}

// unmarshalOptions reads the options of a struct. An unknown one is an error.
func unmarshalOptions[T any](data []byte, into *T) error {
	var options map[string]json.RawMessage
	if err := json.Unmarshal(data, &options); err != nil {
		return fmt.Errorf("reading the options: %w", err)
	}
	for field := range reflect.TypeFor[T]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		raw, written := options[name]
		if !written || name == "" {
			continue
		}
		var err error
		switch field.Type {
		case reflect.TypeFor[caddy.Duration]():
			options[name], err = plainDuration(raw)
		case reflect.TypeFor[[]string]():
			options[name] = plainList(raw)
		}
		if err != nil {
			return fmt.Errorf("%s is %s: %w", name, raw, err)
		}
	}
	plain, err := json.Marshal(options)
	if err != nil {
		return fmt.Errorf("writing the options: %w", err)
	}
	decoder := json.NewDecoder(bytes.NewReader(plain))
	decoder.DisallowUnknownFields()
	return decoder.Decode(into)
}

// plainDuration returns a duration as a number of nanoseconds.
func plainDuration(raw json.RawMessage) (json.RawMessage, error) {
	var text string
	if json.Unmarshal(raw, &text) == nil && raw[0] == '"' {
		d, err := input.Duration(text)
		return strconv.AppendInt(nil, int64(d), 10), err
	}
	n, err := strconv.ParseFloat(string(raw), 64)
	if err == nil && 0 < n && n < float64(time.Millisecond) {
		return nil, fmt.Errorf(`a number without a unit means nanoseconds; write "%ss" for seconds`, raw)
	}
	if whole, point, _ := strings.Cut(string(raw), "."); err == nil && point != "" && strings.Trim(point, "0") == "" {
		return json.RawMessage(whole), nil // as programs write it for which all numbers are floating-point
	}
	return raw, nil
}

// plainList makes a list of a single text.
func plainList(raw json.RawMessage) json.RawMessage {
	if raw[0] != '"' {
		return raw
	}
	return append(append(json.RawMessage("["), raw...), ']')
}
