//go:build unix

package supervisor

import (
	"fmt"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// guardScript reads lines from descriptor 3. Each is the ID of the group to kill when the input ends, or
// empty for none, or it dismisses the guard. The script outlasts the signals that a service manager sends
// to all processes of a job.
const guardScript = `trap '' HUP INT TERM
while read -r line <&3; do
	[ "$line" != dismissed ] || exit 0
	group=$line
done
[ -z "$group" ] || kill -s KILL -- "-$group" 2>/dev/null
`

// guard is a shell that kills the work when the wrapper dies. Only the wrapper holds the other end of its
// socket. It is a shell because every run pays for its start, and a second start of this program would
// cost several times as much. The zero guard does nothing.
type guard struct {
	pid    int
	socket *os.File
}

// startGuard starts the guard of the run with the given ID. files are the command's standard streams.
// It returns the zero guard if the shell does not start, because the command can run without it.
func startGuard(run string, files []*os.File) guard {
	ours, theirs, err := socketPair()
	if err != nil {
		return guard{}
	}
	defer func() { _ = theirs.Close() }()

	attr := &os.ProcAttr{
		Env: []string{}, Files: []*os.File{files[0], files[1], files[2], theirs},
		Sys: &syscall.SysProcAttr{Setpgid: true}, // It must survive a signal to the wrapper's group.
	}
	sweep, done := prepareSweep(run, attr)
	defer done()

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	pid, err := startChild(systemShell, []string{"sh", "-c", guardScript + sweep}, attr)
	if err != nil {
		_ = ours.Close()
		return guard{}
	}
	return guard{pid, ours}
}

// socketPair replaces a pipe, which a seccomp filter may forbid.
func socketPair() (a, b *os.File, err error) {
	syscall.ForkLock.RLock() // macOS lacks SOCK_CLOEXEC.
	defer syscall.ForkLock.RUnlock()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	unix.CloseOnExec(pair[0])
	unix.CloseOnExec(pair[1])
	return os.NewFile(uintptr(pair[0]), "guard"), os.NewFile(uintptr(pair[1]), "guard"), nil
}

func (g guard) watch(group int) {
	if g.socket != nil {
		_, _ = fmt.Fprintln(g.socket, group)
	}
}

// forget makes the guard leave the watched group alone. It still sweeps.
func (g guard) forget() {
	if g.socket != nil {
		_, _ = fmt.Fprintln(g.socket)
	}
}

// dismiss ends the guard once there is no work. It reaps the guard, which the first process of a container
// may never do.
func (g guard) dismiss() {
	if g.socket == nil {
		return
	}
	_, err := fmt.Fprintln(g.socket, "dismissed")
	_ = g.socket.Close()
	if err == nil { // Otherwise the guard was killed, and its ID may belong to another process.
		_, _ = syscall.Wait4(g.pid, nil, syscall.WUNTRACED, nil)
	}
}
