//go:build !linux

package supervisor

// KeepIgnoredSignals does nothing on this platform. The runtime keeps SIGHUP and SIGINT ignored,
// and the original state of the other signals is unknown.
func KeepIgnoredSignals() {}
