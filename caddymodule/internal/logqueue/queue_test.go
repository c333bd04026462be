package logqueue

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// blockedLog blocks writes until unblock is closed.
type blockedLog struct {
	unblock chan struct{}
	lines   []string
}

func newBlockedLog() (*blockedLog, *zap.Logger) {
	l := &blockedLog{unblock: make(chan struct{})}
	encoder := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{
		MessageKey: "msg", LevelKey: "level", EncodeLevel: zapcore.LowercaseLevelEncoder,
	})
	return l, zap.New(zapcore.NewCore(encoder, l, zap.InfoLevel))
}

func (l *blockedLog) Write(line []byte) (int, error) {
	<-l.unblock
	l.lines = append(l.lines, strings.TrimSpace(string(line)))
	return len(line), nil
}

func (*blockedLog) Sync() error { return nil }

func TestBlockedLogIsWrittenLater(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		output, log := newBlockedLog()
		var queue Queue
		log = queue.Logger(log).With(zap.String("node", "a"))
		log.Info("first")
		synctest.Wait() // it is being written
		for i := range maxEntries + 5 {
			log.Debug("not wanted")
			log.Warn("later", zap.Int("i", i))
		}
		queue.Flush() // This times out.
		close(output.unblock)
		queue.Flush()
		want := []string{`info	first	{"node": "a"}`}
		for i := range maxEntries {
			want = append(want, fmt.Sprintf(`warn	later	{"node": "a", "i": %d}`, i))
		}
		want = append(want, `warn	log output was blocked: dropped some lines	{"node": "a", "event": "log-lines-dropped", "missing": 5}`)
		if got := strings.Join(output.lines, "\n"); got != strings.Join(want, "\n") {
			t.Errorf("%d lines, want %d; the last are\n%s", len(output.lines), len(want), got[max(0, len(got)-500):])
		}
	})
}

func TestEachStallReportsItsDroppedEntries(t *testing.T) {
	// The race detector crashes when two cores run timers of one bubble: https://go.dev/issue/78156
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		output, log := newBlockedLog()
		var queue Queue
		log = queue.Logger(log)
		for _, missing := range []int{5, 1} {
			output.unblock, output.lines = make(chan struct{}), nil
			log.Info("first")
			synctest.Wait()
			for range maxEntries + missing {
				log.Info("later")
			}
			close(output.unblock)
			queue.Flush()
			if len(output.lines) != maxEntries+2 {
				t.Fatalf("the log has %d lines, want %d", len(output.lines), maxEntries+2)
			}
			if last := output.lines[maxEntries+1]; !strings.HasSuffix(last, fmt.Sprintf(`{"event": "log-lines-dropped", "missing": %d}`, missing)) {
				t.Errorf("the last line is %q, want %d missing", last, missing)
			}
		}
	})
}
