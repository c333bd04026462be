package quorum

import (
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/replication/internal/env"
)

// raftLogger implements [raft.Logger]. It logs each kind of warning and error at most once a minute. It
// drops debug and info messages, because the engine logs elections and changes of members itself, with
// addresses instead of Raft IDs.
type raftLogger struct {
	env     *env.Env
	limiter logline.Limiter
}

func (*raftLogger) Debug(...any)          {}
func (*raftLogger) Debugf(string, ...any) {}
func (*raftLogger) Info(...any)           {}
func (*raftLogger) Infof(string, ...any)  {}

func (l *raftLogger) Warning(v ...any) { l.Warningf("%s", fmt.Sprint(v...)) }

func (l *raftLogger) Warningf(format string, v ...any) {
	if l.due("warning " + format) {
		l.env.Log().Warn("the Raft library warns", zap.String("event", "raft-warning"), zap.String("detail", fmt.Sprintf(format, v...)))
	}
}

func (l *raftLogger) Error(v ...any) { l.Errorf("%s", fmt.Sprint(v...)) }

func (l *raftLogger) Errorf(format string, v ...any) {
	if l.due("error " + format) {
		l.logError(fmt.Sprintf(format, v...))
	}
}

func (l *raftLogger) Fatal(v ...any)                 { l.Panic(v...) }
func (l *raftLogger) Fatalf(format string, v ...any) { l.Panicf(format, v...) }
func (l *raftLogger) Panicf(format string, v ...any) { l.Panic(fmt.Sprintf(format, v...)) }

// Panic logs the message and panics. It must not return, because one of the library's invariants is
// broken.
func (l *raftLogger) Panic(v ...any) {
	detail := fmt.Sprint(v...)
	l.logError(detail)
	panic(detail)
}

func (l *raftLogger) logError(detail string) {
	l.env.Log().Error("the Raft library reports an error; please report it",
		zap.String("event", "raft-error"), zap.String("detail", detail))
}

func (l *raftLogger) due(kind string) bool {
	return l.limiter.Count(time.Duration(l.env.Now()), kind) == 1
}
