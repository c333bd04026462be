package caddymodule

import "runtime"

// Linux prefers the main thread for a signal, even while that thread waits for a disk that hangs.
// SIGTERM would wait too then. So the main goroutine, which is idle after the start, keeps the thread
// to itself.
//
// Reliance: The kernel prefers the main thread for a signal. The test needs root. See
// TestProcessStopOnFrozenDiskKeepsItsTimeout.
func init() { runtime.LockOSThread() }
