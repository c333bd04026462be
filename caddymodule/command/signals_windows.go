package command

import (
	"os"
	"syscall"
)

// terminatingSignals covers Ctrl+C, Ctrl+Break and closing the console.
func terminatingSignals() []os.Signal { return []os.Signal{os.Interrupt, syscall.SIGTERM} }

// jobControlSignals returns nil, because Windows has none.
func jobControlSignals() []os.Signal { return nil }
