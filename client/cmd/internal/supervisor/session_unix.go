//go:build unix

package supervisor

import "golang.org/x/sys/unix"

// Session returns the session of this process. A wrapper does not wait for a daemon, which has left the
// wrapper's session.
func Session() (id int, known bool) {
	id, err := unix.Getsid(0)
	return id, err == nil
}
