// Package socket lets a caller write its request to a TCP or Unix socket without the risk of blocking.
// That saves waking the goroutine that writes otherwise.
package socket

// TryWriter is a connection that can write without blocking.
type TryWriter interface {
	// TryWrite writes as much of p as the socket takes now, and returns the number of bytes. It must
	// not run at the same time as another write.
	TryWrite(p []byte) (int, error)
}
