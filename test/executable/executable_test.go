//go:build unix

package executable

import (
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

func TestFileRunsWhileOtherGoroutinesFork(t *testing.T) {
	var writers sync.WaitGroup
	for range 8 {
		path := filepath.Join(t.TempDir(), "script")
		writers.Go(func() {
			for range 100 {
				err := Write(path, "#!/bin/sh\n")
				if err == nil {
					err = exec.Command(path).Run()
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()
}
