package client_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"

	"github.com/caddylock/caddylock/client"
)

// messageHandler is a slog.Handler that receives only messages. It holds no mutex, so it may sleep.
type messageHandler func(message string)

func (h messageHandler) Enabled(context.Context, slog.Level) bool { return true }
func (h messageHandler) WithAttrs([]slog.Attr) slog.Handler       { return h }
func (h messageHandler) WithGroup(string) slog.Handler            { return h }

func (h messageHandler) Handle(_ context.Context, r slog.Record) error {
	h(r.Message)
	return nil
}

func logTo(h messageHandler) client.Option { return client.WithLogger(slog.New(h)) }

// logRecorder records log messages.
type logRecorder struct {
	mu    sync.Mutex
	lines []string
}

func (b *logRecorder) add(line string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lines = append(b.lines, line)
}

func (b *logRecorder) len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.lines)
}

func (b *logRecorder) count(text string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Count(strings.Join(b.lines, "\n"), text)
}
