//go:build !windows

package journal

import "os"

func rename(from, to string) error { return os.Rename(from, to) }
