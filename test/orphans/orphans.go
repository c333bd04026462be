// Package orphans ends the servers of a test process that dies without its cleanups, as after a
// timeout, a panic or a kill.
//
// A shell waits for the end of a pipe from the test process. Linux's Pdeathsig would not do, because it
// fires when the starting thread ends, and it misses a server that a script has started.
package orphans

import (
	"fmt"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
)

// script kills its argument if its input ends without a line. It ignores the signals that reach the
// whole group of the test process.
const script = `trap '' HUP INT QUIT TERM; read -r dismissed || kill -s KILL -- "$0"`

// Guard kills the process pid when this process ends. A negative pid names a process group. Call
// dismiss once the target has ended, because the system may reuse its number. Guard does nothing on
// Windows.
func Guard(pid int) (dismiss func(), err error) {
	if runtime.GOOS == "windows" {
		return func() {}, nil
	}
	shell := exec.Command("/bin/sh", "-c", script, strconv.Itoa(pid))
	input, err := shell.StdinPipe()
	if err == nil {
		err = shell.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("starting the guard of process %d: %w", pid, err)
	}
	return sync.OnceFunc(func() {
		_, _ = fmt.Fprintln(input)
		_ = shell.Wait()
	}), nil
}
