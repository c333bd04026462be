//go:build !linux

package procstat

import (
	"errors"
	"time"
)

var errNotLinux = errors.New("the resource usage of a process can be read on Linux only")

// CPUTime is not supported.
func CPUTime(int) (time.Duration, error) { return 0, errNotLinux }

// ResidentBytes is not supported.
func ResidentBytes(int) (int64, error) { return 0, errNotLinux }

// Descriptors is not supported.
func Descriptors(int) (int, error) { return 0, errNotLinux }

// DescriptorLimit is not supported.
func DescriptorLimit() (int, error) { return 0, errNotLinux }
