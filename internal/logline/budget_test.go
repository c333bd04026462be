package logline

import (
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
)

func TestSummaryWarnsOnlyOfSuppressedWarnings(t *testing.T) {
	t.Parallel()
	for _, level := range []zapcore.Level{zap.InfoLevel, zap.WarnLevel} {
		core, logs := observer.New(zap.InfoLevel)
		budget := &Budget{Clock: func() time.Duration { return 0 }, Allowance: 1}
		for _, next := range []zapcore.Level{zap.InfoLevel, level, zap.InfoLevel} {
			budget.Logger(zap.New(core)).Log(next, "a line", zap.String("identity", "billing"))
		}
		budget.Flush()
		if all := logs.All(); len(all) != 2 || all[1].Level != level {
			t.Errorf("got %v, want one line and a summary at the level %s", all, level)
		}
	}
}
