//go:build unix

package prompt

import "golang.org/x/sys/unix"

// inScript reports whether something other than an interactive shell has started this process. Such a shell
// gives each command a process group of its own, within the shell's session. A script's command shares the
// script's group, and the command of "docker run -t" or "ssh -t" leads the session.
func inScript() bool {
	pid := unix.Getpid()
	session, _ := unix.Getsid(0) // It fails only for another process.
	return unix.Getpgrp() != pid || session == pid
}
