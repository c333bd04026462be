// Package socket makes the reads and writes of a TCP or Unix socket cheaper for a program that waits
// for one reply at a time. Such a program spends most of its processor time on waking threads.
package socket

// TryWriter is a connection that can write without blocking.
type TryWriter interface {
	// TryWrite writes as much of p as the socket takes now, and returns the number of bytes. It must
	// not run at the same time as another write.
	TryWrite(p []byte) (int, error)
}
