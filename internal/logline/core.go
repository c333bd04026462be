package logline

import (
	"cmp"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// WriteFunc intercepts an entry on its way to core. It may pass the entry on with [Write].
type WriteFunc func(core zapcore.Core, entry zapcore.Entry, fields []zapcore.Field) error

// Wrap returns a logger that sends every entry through write.
func Wrap(log *zap.Logger, write WriteFunc) *zap.Logger {
	return log.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core { return wrappedCore{core, write} }))
}

type wrappedCore struct {
	zapcore.Core
	write WriteFunc
}

func (c wrappedCore) With(fields []zapcore.Field) zapcore.Core {
	return wrappedCore{c.Core.With(fields), c.write}
}

func (c wrappedCore) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(entry.Level) {
		return checked.AddCore(entry, c)
	}
	return checked
}

func (c wrappedCore) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	return c.write(c.Core, entry, fields)
}

func (c wrappedCore) unwrap() zapcore.Core { return c.Core }

// IsTaken reports whether any output takes the lines of log at a level. Unlike log.Check, it sees the
// filters on the logger's name behind [Wrap] and [Printable].
func IsTaken(log *zap.Logger, level zapcore.Level) bool {
	core := log.Core()
	for {
		wrapper, ok := core.(interface{ unwrap() zapcore.Core })
		if !ok {
			return core.Check(zapcore.Entry{LoggerName: log.Name(), Level: level}, nil) != nil
		}
		core = wrapper.unwrap()
	}
}

// Write writes an entry to core. Unlike core.Write it calls Check first, because core may consist
// of several cores with their own filters. It returns an error if any of them fails.
func Write(core zapcore.Core, entry zapcore.Entry, fields []zapcore.Field) error {
	checked := core.Check(entry, nil)
	if checked == nil {
		return nil
	}
	var failed writeError
	checked.ErrorOutput = &failed
	checked.Write(fields...)
	if failed.text == "" {
		return nil
	}
	return failed
}

// writeError captures zap's error output, the only place where zap reports a failed write.
//
// Reliance: zap reports a failed write in the entry's error output. The audit trail must write such a line
// again. See TestAuditTrailSurvivesFullDiskAndReload.
type writeError struct{ text string }

// Write implements [zapcore.WriteSyncer].
func (f *writeError) Write(text []byte) (int, error) {
	f.text += string(text)
	return len(text), nil
}

// Sync implements [zapcore.WriteSyncer].
func (*writeError) Sync() error { return nil }

func (f writeError) Error() string {
	_, reason, _ := strings.Cut(strings.TrimSpace(f.text), "write error: ")
	return cmp.Or(reason, f.text)
}
