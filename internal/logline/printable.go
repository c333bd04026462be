package logline

import (
	"encoding/json"
	"fmt"
	"slices"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// Printable returns a logger that escapes messages and errors with [wire.Printable], and all other
// text with [wire.PrintableName]. It is idempotent.
func Printable(log *zap.Logger) *zap.Logger {
	return log.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core {
		if _, done := core.(printableCore); done {
			return core
		}
		return printableCore{wrappedCore{core, writePrintable}}
	}))
}

// printableCore also escapes the fields that are added with With.
type printableCore struct{ wrappedCore }

func (c printableCore) With(fields []zapcore.Field) zapcore.Core {
	c.Core = c.Core.With(printableFields(fields))
	return c
}

func writePrintable(core zapcore.Core, entry zapcore.Entry, fields []zapcore.Field) error {
	entry.Message = wire.Printable(entry.Message)
	return Write(core, entry, printableFields(fields))
}

// printableFields returns fields that are printable in any encoding. It does not allocate if no
// field needs escaping, which is the common case.
func printableFields(fields []zapcore.Field) []zapcore.Field {
	if !slices.ContainsFunc(fields, mayNeedEscapes) {
		return fields
	}
	escaped := slices.Clone(fields)
	for i, f := range escaped {
		if mayNeedEscapes(f) {
			escaped[i] = zapcore.Field{Type: zapcore.InlineMarshalerType, Interface: printableValue{f}}
		}
	}
	return escaped
}

func mayNeedEscapes(f zapcore.Field) bool {
	switch f.Type {
	case zapcore.StringType:
		return f.String != wire.PrintableName(f.String)
	case zapcore.InlineMarshalerType:
		_, done := f.Interface.(printableValue)
		return !done
	case zapcore.ErrorType, zapcore.StringerType, zapcore.ByteStringType, zapcore.ReflectType,
		zapcore.ArrayMarshalerType, zapcore.ObjectMarshalerType:
		return true
	}
	return false // a number, a time, or nothing
}

// printableValue is a field that writes printable text.
type printableValue struct{ field zapcore.Field }

// MarshalLogObject implements [zapcore.ObjectMarshaler].
func (v printableValue) MarshalLogObject(to zapcore.ObjectEncoder) error {
	escape := wire.PrintableName
	if v.field.Type == zapcore.ErrorType {
		escape = wire.Printable // Errors already quote the names in them.
	}
	v.field.AddTo(objectEncoder{to, escape})
	return nil
}

// objectEncoder escapes all text on its way to an encoder.
type objectEncoder struct {
	zapcore.ObjectEncoder
	escape func(string) string
}

func (e objectEncoder) AddString(key, value string) { e.ObjectEncoder.AddString(key, e.escape(value)) }

func (e objectEncoder) AddByteString(key string, value []byte) { e.AddString(key, string(value)) }

func (e objectEncoder) AddReflected(key string, value any) error {
	e.AddString(key, textOf(value))
	return nil
}

func (e objectEncoder) AddArray(key string, m zapcore.ArrayMarshaler) error {
	return e.ObjectEncoder.AddArray(key, zapcore.ArrayMarshalerFunc(func(to zapcore.ArrayEncoder) error {
		return m.MarshalLogArray(arrayEncoder{to, e.escape})
	}))
}

func (e objectEncoder) AddObject(key string, m zapcore.ObjectMarshaler) error {
	return e.ObjectEncoder.AddObject(key, zapcore.ObjectMarshalerFunc(func(to zapcore.ObjectEncoder) error {
		return m.MarshalLogObject(objectEncoder{to, e.escape})
	}))
}

// arrayEncoder is like objectEncoder, for arrays.
type arrayEncoder struct {
	zapcore.ArrayEncoder
	escape func(string) string
}

func (e arrayEncoder) AppendString(value string) { e.ArrayEncoder.AppendString(e.escape(value)) }

func (e arrayEncoder) AppendByteString(value []byte) { e.AppendString(string(value)) }

func (e arrayEncoder) AppendReflected(value any) error {
	e.AppendString(textOf(value))
	return nil
}

func (e arrayEncoder) AppendArray(m zapcore.ArrayMarshaler) error {
	return e.ArrayEncoder.AppendArray(zapcore.ArrayMarshalerFunc(func(to zapcore.ArrayEncoder) error {
		return m.MarshalLogArray(arrayEncoder{to, e.escape})
	}))
}

func (e arrayEncoder) AppendObject(m zapcore.ObjectMarshaler) error {
	return e.ArrayEncoder.AppendObject(zapcore.ObjectMarshalerFunc(func(to zapcore.ObjectEncoder) error {
		return m.MarshalLogObject(objectEncoder{to, e.escape})
	}))
}

// textOf formats a reflected value as JSON, which adds no control characters.
func textOf(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		return fmt.Sprint(value)
	}
	return string(text)
}
