package option

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// Oddity is a value in JSON that is valid, but probably does not mean what its author wanted.
type Oddity struct {
	// Path names the option, as in access.clients[0].max_keys.
	Path, Advice string
}

// Warn logs each oddity.
func Warn(log *zap.Logger, oddities ...Oddity) {
	for _, d := range oddities {
		log.Warn("the value of an option looks like a mistake",
			zap.String("event", "option-unusual"), zap.String("option", d.Path), zap.String("advice", d.Advice))
	}
}

// DurationOrWord is text that its option parses. In JSON it may be a number of nanoseconds too.
type DurationOrWord string

// DecodeJSON decodes a struct and rejects unknown fields. At any depth, it accepts the Caddyfile's
// formats of durations, numbers (int) and sizes (int64), and a single string in place of a list.
func DecodeJSON[T any](data []byte, into *T) ([]Oddity, error) {
	var n normalizer
	normalized, err := n.value("", reflect.TypeFor[T](), data)
	if err != nil {
		return nil, err
	}
	return n.oddities, caddy.StrictUnmarshalJSON(normalized, into)
}

// normalizer rewrites JSON to the forms that encoding/json accepts. It leaves a value of the wrong
// type unchanged, for the decoder to reject.
type normalizer struct{ oddities []Oddity }

func (n *normalizer) value(path string, t reflect.Type, raw json.RawMessage) (json.RawMessage, error) {
	switch {
	case string(raw) == "null", t == reflect.TypeFor[json.RawMessage]():
		return raw, nil
	case t == reflect.TypeFor[caddy.Duration]():
		return n.number(path, raw, n.duration)
	case t == reflect.TypeFor[DurationOrWord]() && raw[0] != '"':
		d, err := n.duration(path, string(raw), false)
		if err != nil {
			return nil, fmt.Errorf("%s is %s: %w", path, raw, err)
		}
		return json.Marshal(time.Duration(d).String())
	case t.Kind() == reflect.String && (string(raw) == "true" || string(raw) == "false"):
		return nil, fmt.Errorf("%s is %s, but takes a string; write its value as in the Caddyfile, in quotes", path, raw)
	case t.Kind() == reflect.Int64:
		return n.number(path, raw, func(_, text string, _ bool) (int64, error) { return parseSize(text) })
	case t.Kind() == reflect.Int:
		return n.number(path, raw, func(_, text string, _ bool) (int64, error) {
			number, err := input.Number(text)
			return int64(number), err
		})
	case t.Kind() == reflect.Pointer:
		return n.value(path, t.Elem(), raw)
	case t.Kind() == reflect.Slice:
		return n.list(path, t.Elem(), raw)
	case t.Kind() == reflect.Struct:
		return n.object(path, t, raw)
	}
	return raw, nil
}

func (n *normalizer) object(path string, t reflect.Type, raw json.RawMessage) (_ json.RawMessage, err error) {
	var options map[string]json.RawMessage
	if json.Unmarshal(raw, &options) != nil {
		return raw, nil
	}
	fields := reflect.VisibleFields(t)
	for _, name := range slices.Sorted(maps.Keys(options)) {
		i := slices.IndexFunc(fields, func(f reflect.StructField) bool {
			tag, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			return tag != "" && strings.EqualFold(tag, name) // The decoder ignores case too.
		})
		if i < 0 {
			continue
		}
		if options[name], err = n.value(strings.TrimPrefix(path+"."+name, "."), fields[i].Type, options[name]); err != nil {
			return nil, err
		}
	}
	return json.Marshal(options)
}

func (n *normalizer) list(path string, element reflect.Type, raw json.RawMessage) (_ json.RawMessage, err error) {
	var values []json.RawMessage
	if raw[0] == '"' {
		values = append(values, raw)
	} else if json.Unmarshal(raw, &values) != nil {
		return raw, nil
	}
	for i := range values {
		if values[i], err = n.value(fmt.Sprintf("%s[%d]", path, i), element, values[i]); err != nil {
			return nil, err
		}
	}
	return json.Marshal(values)
}

// number converts a JSON string or number with parse. A Caddyfile rejects 0, but in JSON it is how
// Caddy writes an option that is not set.
func (n *normalizer) number(path string, raw json.RawMessage, parse func(path, text string, quoted bool) (int64, error)) (json.RawMessage, error) {
	text := string(raw)
	quoted := json.Unmarshal(raw, &text) == nil
	number, err := parse(path, text, quoted)
	if err != nil {
		return nil, fmt.Errorf("%s is %s: %w", path, raw, err)
	}
	if number == 0 {
		n.oddities = append(n.oddities, Oddity{path, "0 means the default, which for a quota is no limit; write a value above 0, or leave it out"})
	}
	return strconv.AppendInt(nil, number, 10), nil
}

// duration parses a duration with units, or an unquoted number of nanoseconds.
func (n *normalizer) duration(path, text string, quoted bool) (int64, error) {
	if quoted {
		d, err := input.Duration(text)
		return int64(d), err
	}
	exact, err := strconv.ParseInt(text, 10, 64)
	if err != nil { // Some encoders write every number as a float.
		float, err := strconv.ParseFloat(text, 64)
		if err != nil || math.Abs(float) >= 1<<63 {
			return 0, errors.New(`expected a duration, such as "10s" or "1m30s"`)
		}
		exact = int64(math.Ceil(float))
	}
	switch d := time.Duration(exact); {
	case 0 < d && d < time.Millisecond:
		return 0, fmt.Errorf(`a number without a unit means nanoseconds; write "%ss" for seconds`, text)
	case 0 < d && d < time.Second && d%time.Millisecond != 0:
		n.oddities = append(n.oddities, Oddity{path, fmt.Sprintf(`a number without a unit means nanoseconds, so it is %s; write "%sms" for milliseconds`, d, text)})
	}
	return exact, nil
}
