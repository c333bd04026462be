package leaks

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestMain(m *testing.M) { Main(m) }

func TestLeakedGoroutineIsReported(t *testing.T) {
	check := baseline()
	go func() { <-t.Context().Done() }()
	if err := check(); err == nil || !strings.Contains(err.Error(), t.Name()) {
		t.Errorf("got %v, want the goroutine's stack", err)
	}
}

func TestLeakedDescriptorIsReportedUntilClosed(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("descriptors are checked on Linux only")
	}
	check := baseline()
	file, err := os.Create(filepath.Join(t.TempDir(), "forgotten"))
	if err != nil {
		t.Fatal(err)
	}
	if err := check(); err == nil || !strings.Contains(err.Error(), "forgotten") {
		t.Errorf("got %v, want the file's name", err)
	}
	file.Close()
	if err := check(); err != nil {
		t.Errorf("after closing the file: %v", err)
	}
}
