//go:build linux && (amd64 || arm64)

package processtest

import (
	"log"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/test/poll"
)

// asFilter is the name under which this test binary installs a seccomp filter and then executes its
// arguments.
const asFilter = "without-ipc"

func init() {
	if os.Args[0] == asFilter {
		runtime.LockOSThread()
		if err := forbidIPC(); err != nil {
			log.Fatal("installing the seccomp filter: ", err)
		}
		log.Fatal(syscall.Exec(os.Args[1], os.Args[1:], os.Environ()))
	}
}

// forbidIPC makes the calls of systemd's group @ipc fatal for this thread and its children.
func forbidIPC() error {
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // Load the call's number.
	for _, call := range []uint32{
		unix.SYS_PIPE2, unix.SYS_PROCESS_VM_READV, unix.SYS_PROCESS_VM_WRITEV, unix.SYS_PROCESS_MADVISE,
		unix.SYS_MEMFD_CREATE, unix.SYS_MQ_OPEN, unix.SYS_MSGGET, unix.SYS_SEMGET, unix.SYS_SHMGET,
	} {
		filter = append(filter,
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: call, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_KILL_PROCESS})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW})
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(program))); errno != 0 {
		return errno
	}
	return nil
}

// filtered returns a command that runs script under the filter. The script cannot use pipes.
func (s *shell) filtered(script string) *exec.Cmd {
	s.t.Helper()
	self, err := os.Executable()
	if err != nil {
		s.t.Fatal(err)
	}
	cmd := s.inShell("sh", script)
	cmd.Path, cmd.Args = self, []string{asFilter, cmd.Path, "-c", script}
	return cmd
}

func TestProcessCommandsSurviveSeccompFilter(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.writeExecutable("strange", "#!/no/such\n")
	s.writeExecutable("plain", "echo $LOCK_KEY $1\n")
	stdout, stderr, code := s.finish(s.filtered(`
		$caddylock acquire k >token && $caddylock release k - <token
		$caddylock run k --at-least 1h -- ./strange; echo $?
		$caddylock run k --try -- ./plain ran; echo $?`))
	if want := "127\nk ran\n0\n"; code != 0 || stdout != want || strings.Count(stderr, "\n") != 1 {
		t.Errorf("got %q, stderr %q and exit code %d, want %q", stdout, stderr, code, want)
	}
}

// Under a filter, the wrapper starts the command in a way of its own.
func TestProcessCommandInheritsTheSameUnderSeccompFilter(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.writeExecutable("state", `exec grep -hE '^(SigIgn|SigBlk|Seccomp:|Max open files)' /proc/self/status /proc/self/limits`)
	stdout, stderr, code := s.finish(s.filtered(`
		trap '' TERM PIPE TSTP; ulimit -Sn 200
		./state; ls /proc/self/fd; echo
		$caddylock run k -- sh -c './state; ls /proc/self/fd'`))
	if without, within, _ := strings.Cut(stdout, "\n\n"); code != 0 || within != without+"\n" || !strings.Contains(within, "Seccomp:\t2") {
		t.Errorf("without the wrapper %q, with it %q; stderr %q", without, within, stderr)
	}
}

func TestProcessCommandGetsTerminalUnderSeccompFilter(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.writeExecutable("groups", `read pid name state parent group session terminal foreground rest </proc/$$/stat; [ "$group $foreground" = "$$ $$" ]`)
	cmd := s.filtered(`exec $caddylock run k -- ./groups`)
	s.startOnTerminal(cmd)
	s.wantExit(cmd, 0)
}

func TestProcessKillingWrapperKillsStraysUnderSeccompFilter(t *testing.T) {
	s := newShell(t)
	s.serve()
	s.writeExecutable("work", "echo $$ >pid; kill -KILL $1; exec sleep 60")
	s.finish(s.filtered(`$caddylock run k -- sh -c 'timeout 1000 sh work $PPID; :' >log 2>&1`))
	poll.Until(t, "the stray has ended", func() bool { return !isRunning(s.pid()) })
}
