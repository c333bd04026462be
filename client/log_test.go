package client_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/caddylock/caddylock/client"
)

// countingHandler counts log lines.
type countingHandler struct{ lines *atomic.Int64 }

func countingLogger(lines *atomic.Int64) *slog.Logger { return slog.New(countingHandler{lines}) }

func (h countingHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h countingHandler) Handle(context.Context, slog.Record) error {
	h.lines.Add(1)
	return nil
}

func (h countingHandler) WithAttrs([]slog.Attr) slog.Handler { return h }
func (h countingHandler) WithGroup(string) slog.Handler      { return h }

// lineFunc receives each line of a log.
type lineFunc func(line string)

// lineHandler passes on messages and holds no mutex meanwhile, so the receiver may sleep.
type lineHandler struct {
	countingHandler
	receive lineFunc
}

func (h lineHandler) Handle(_ context.Context, r slog.Record) error {
	h.receive(r.Message)
	return nil
}

func logTo(receive lineFunc) client.Option {
	return client.WithLogger(slog.New(lineHandler{receive: receive}))
}

// logbook records log messages.
type logbook struct {
	mu    sync.Mutex
	lines []string
}

func (b *logbook) add(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lines = append(b.lines, line)
}

func (b *logbook) count(text string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Count(strings.Join(b.lines, "\n"), text)
}
