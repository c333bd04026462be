package limits

import (
	"fmt"
	"syscall"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// The limit applies to the whole process, so this test is not parallel.
func TestOnlyAFileLimitBelowTheAdviceCausesAWarning(t *testing.T) {
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before)

	for limit, want := range map[uint64]int{256: 1, RecommendedFiles - 1: 1, RecommendedFiles: 0, RecommendedFiles + 1: 0} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			if limit > before.Max {
				t.Skipf("this machine allows only %d open files", before.Max)
			}
			if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: before.Max}); err != nil {
				t.Fatal(err)
			}

			core, logs := observer.New(zap.WarnLevel)
			WarnOfLowFileLimit(zap.New(core))
			if got := logs.FilterField(zap.String("event", "file-limit-low")).Len(); got != want {
				t.Errorf("got %d warnings, want %d", got, want)
			}
		})
	}
}
