//go:build !linux

package limits

// readRlimits returns the memory that Go can use under "ulimit -v" and "ulimit -d". Only Linux says
// how much of them is in use.
func readRlimits() []Memory { return nil }
