package socket

import (
	"io"
	"os/exec"
	"runtime"
	"sync/atomic"
	"testing"
	"time"
)

// The server is another process, because its system calls and timers would wake Go's monitor.
func TestGoroutineIsPreemptedAfterSlowReply(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	ours, theirs := connect(t)
	file, err := theirs.File()
	check(t, err)
	defer file.Close()
	server := exec.CommandContext(t.Context(), "sh", "-c", `while read delay; do $delay; echo; done`)
	server.Stdin, server.Stdout = file, file
	check(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() })
	c := Wrap(ours)
	ask := func(delay string) {
		_, err := io.WriteString(c, delay+"\n")
		check(t, err)
		_, err = c.Read(make([]byte, 1))
		check(t, err)
	}
	for range 100 {
		ask("true")
	}
	ask("sleep 0.05")
	var otherRan atomic.Bool
	go otherRan.Store(true)
	for began := time.Now(); !otherRan.Load(); {
		if time.Since(began) > 10*time.Second {
			t.Fatal("the goroutine that read the reply kept the only processor")
		}
	}
}
