//go:build !linux

package clustertest

// openDescriptors returns none: descriptors are checked on Linux only.
func openDescriptors() map[string]descriptor { return nil }
