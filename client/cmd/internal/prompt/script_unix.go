//go:build unix

package prompt

import "golang.org/x/sys/unix"

// inScript reports whether another process leads this one's group. An interactive shell gives each command a
// group of its own, and a script does not.
func inScript() bool { return unix.Getpgrp() != unix.Getpid() }
