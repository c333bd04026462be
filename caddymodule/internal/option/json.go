package option

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// DecodeJSON decodes a struct and rejects unknown fields. In top-level fields it accepts the
// Caddyfile's duration formats, and a single string in place of a list.
func DecodeJSON[T any](data []byte, into *T) error {
	var options map[string]json.RawMessage
	if err := json.Unmarshal(data, &options); err != nil {
		return fmt.Errorf("reading the options: %w", err)
	}
	for field := range reflect.TypeFor[T]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		raw, present := options[name]
		if !present || name == "" {
			continue
		}
		var err error
		switch field.Type {
		case reflect.TypeFor[caddy.Duration]():
			options[name], err = normalizeDuration(raw)
		case reflect.TypeFor[[]string]():
			options[name] = normalizeList(raw)
		}
		if err != nil {
			return fmt.Errorf("%s is %s: %w", name, raw, err)
		}
	}
	normalized, err := json.Marshal(options)
	if err != nil {
		return fmt.Errorf("writing the options: %w", err)
	}
	return caddy.StrictUnmarshalJSON(normalized, into)
}

// normalizeDuration converts a duration to a number of nanoseconds.
func normalizeDuration(raw json.RawMessage) (json.RawMessage, error) {
	var text string
	if json.Unmarshal(raw, &text) == nil && raw[0] == '"' {
		d, err := input.Duration(text)
		return strconv.AppendInt(nil, int64(d), 10), err
	}
	n, err := strconv.ParseFloat(string(raw), 64)
	if err == nil && 0 < n && n < float64(time.Millisecond) {
		return nil, fmt.Errorf(`a number without a unit means nanoseconds; write "%ss" for seconds`, raw)
	}
	if whole, fraction, _ := strings.Cut(string(raw), "."); err == nil && fraction != "" && strings.Trim(fraction, "0") == "" {
		return json.RawMessage(whole), nil // Some encoders write every number as a float.
	}
	return raw, nil
}

// normalizeList wraps a single string in a list.
func normalizeList(raw json.RawMessage) json.RawMessage {
	if raw[0] != '"' {
		return raw
	}
	return append(append(json.RawMessage("["), raw...), ']')
}
