package caddymodule

import "runtime"

// Reliance: The kernel prefers the main thread for a signal. That thread stays idle, so SIGTERM arrives
// although a disk hangs. The test needs root. See TestProcessStopOnFrozenDiskKeepsItsTimeout.

// Linux prefers the main thread for a signal, even while that thread waits for a disk that hangs.
// SIGTERM would wait too then. So the main goroutine, which is idle after the start, keeps the thread
// to itself.
func init() { runtime.LockOSThread() }
