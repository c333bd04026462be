package claim

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/leaks"
	"github.com/caddylock/caddylock/test/ports"
)

// asClaimer is the environment variable that makes this test binary claim its arguments (pairs of
// network and address) until its standard input closes.
const asClaimer = "CADDYLOCK_TEST_AS_CLAIMER"

func TestMain(m *testing.M) {
	if os.Getenv(asClaimer) == "" {
		leaks.Main(m)
	}
	_, err := Take(noWait(), pairs(os.Args[1:]), true)
	fmt.Println(err)
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// noWait returns a cancelled context, so that Take tries only once.
func noWait() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func pairs(words []string) (addrs []Address) {
	for i := 0; i < len(words); i += 2 {
		addrs = append(addrs, Address{words[i], words[i+1]})
	}
	return addrs
}

// claimer is a child process that claims addresses.
type claimer struct {
	cmd    *exec.Cmd
	stdin  io.Closer
	stdout *bufio.Reader
}

func startClaimer(t *testing.T, words ...string) *claimer {
	t.Helper()
	cmd := exec.Command(os.Args[0], words...)
	cmd.Env = append(os.Environ(), asClaimer+"=1")
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = stdin.Close()
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return &claimer{cmd, stdin, bufio.NewReader(stdout)}
}

// result returns "<nil>" or the error of the child's claim.
func (o *claimer) result(t *testing.T) string {
	t.Helper()
	line, err := o.stdout.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(line)
}

// newPort returns a port that no other test claims, in this process or in another.
func newPort(t *testing.T) string {
	t.Helper()
	_, port, _ := net.SplitHostPort(ports.Free(t))
	return port
}

func TestAddressBelongsToOneProcess(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		theirs, ours, names string
		refused             bool
	}{
		{"tcp :PORT", "tcp :PORT", ":PORT", true},
		{"tcp :PORT", "tcp 0.0.0.0:PORT", ":PORT", true},
		{"tcp :PORT", "tcp 127.0.0.1:PORT", ":PORT", true},
		{"tcp localhost:PORT", "tcp :PORT", "127.0.0.1:PORT", true},
		{"tcp 127.0.0.1:PORT", "tcp localhost:PORT", "127.0.0.1:PORT", true},
		{"tcp [::]:PORT", "tcp [::1]:PORT", ":PORT", true},
		{"tcp [::1]:PORT", "tcp :PORT", "[::1]:PORT", true},
		{"tcp6 [::]:PORT", "tcp [::1]:PORT", "[::]:PORT", true},
		{"tcp [::ffff:127.0.0.1]:PORT", "tcp4 127.0.0.1:PORT", "127.0.0.1:PORT", true},
		{"unix DIR/lock.sock", "unix DIR/../NAME/lock.sock", filepath.Join("DIR", "lock.sock"), true},

		{"tcp 127.0.0.1:PORT", "tcp 127.0.0.2:PORT", "", false},
		{"tcp 127.0.0.1:PORT", "tcp [::1]:PORT", "", false},
		{"tcp4 :PORT", "tcp6 :PORT", "", false},
		{"tcp4 :PORT", "tcp [::1]:PORT", "", false},
		{"tcp :PORT", "tcp :OTHER", "", false},
		{"unix DIR/lock.sock", "unix DIR/other.sock", "", false},
	} {
		if runtime.GOOS != "linux" && c.refused && strings.Contains(c.theirs, "tcp") {
			continue
		}
		dir := ports.SocketDir(t)
		fill := strings.NewReplacer("PORT", newPort(t), "OTHER", newPort(t), "DIR", dir, "NAME", filepath.Base(dir)).Replace
		if strings.Contains(fill(c.ours), "localhost") && !resolves(t, "localhost", "127.0.0.1") {
			continue
		}
		o := startClaimer(t, strings.Fields(fill(c.theirs))...)
		if got := o.result(t); got != "<nil>" {
			t.Fatalf("claiming %s: %s", c.theirs, got)
		}
		release, err := Take(noWait(), pairs(strings.Fields(fill(c.ours))), true)
		taken, refused := errors.AsType[*TakenError](err)
		if refused != c.refused || refused && (taken.Other != fill(c.names) || taken.PID != 0 && taken.PID != o.cmd.Process.Pid) {
			t.Errorf("%s beside %s: got %v, want a conflict with %q", c.ours, c.theirs, err, c.names)
		}
		if err == nil {
			release()
		}
	}
}

// resolves reports whether name resolves to want on this machine.
func resolves(t *testing.T, name, want string) bool {
	t.Helper()
	addr, err := net.ResolveTCPAddr("tcp", name+":1")
	return err == nil && addr.IP.String() == want
}

func TestConcurrentClaimsHaveOneWinner(t *testing.T) {
	t.Parallel()
	port, next, dir := newPort(t), newPort(t), ports.SocketDir(t)
	var others []*claimer
	for i := range 12 {
		words := []string{"tcp", "127.0.0.1:" + port, "tcp", ":" + next, "unix", dir + "/lock.sock"}
		if i%2 == 0 {
			words = []string{"unix", dir + "/lock.sock", "tcp", "[::1]:" + next, "tcp", ":" + port}
		}
		others = append(others, startClaimer(t, words...))
	}
	have := 0
	for _, o := range others {
		if got := o.result(t); got == "<nil>" {
			have++
		} else if !strings.HasPrefix(got, "cannot serve locks at ") {
			t.Error(got)
		}
	}
	if have != 1 {
		t.Errorf("%d processes have the addresses, want 1", have)
	}
}

func TestClaimEndsWithProcess(t *testing.T) {
	t.Parallel()
	port, dir := newPort(t), ports.SocketDir(t)
	words := []string{"tcp", ":" + port, "unix", dir + "/lock.sock"}
	o := startClaimer(t, words...)
	if got := o.result(t); got != "<nil>" {
		t.Fatal(got)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	time.AfterFunc(3*pollInterval, func() { _ = o.cmd.Process.Kill() })
	release, err := Take(ctx, pairs(words), true)
	if err != nil {
		t.Fatal(err)
	}
	release()
	if runtime.GOOS == "windows" {
		return // Windows cannot remove the file while it is locked, so it stays.
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("the claim left %v behind, %v", left, err)
	}
}

func TestClaimEndsWithLastRelease(t *testing.T) {
	t.Parallel()
	port := newPort(t)
	words := []string{"tcp", ":" + port}
	first, err := Take(noWait(), pairs(words), true)
	if err != nil {
		t.Fatal(err)
	}
	second, err := Take(noWait(), pairs([]string{"tcp", "127.0.0.1:" + port, "tcp", ":" + port, "tcp", "0.0.0.0:" + port}), true)
	if err != nil {
		t.Fatal(err)
	}
	first()
	first()
	if got := startClaimer(t, words...).result(t); !strings.Contains(got, fmt.Sprintf("(pid %d)", os.Getpid())) && runtime.GOOS == "linux" {
		t.Errorf("with one reference left, another process got %q, want an error with this PID", got)
	}
	second()
	if got := startClaimer(t, words...).result(t); got != "<nil>" {
		t.Errorf("after the last release, another process got %q, want success", got)
	}
}

func TestFailedTakeReleasesOnlyNewClaims(t *testing.T) {
	t.Parallel()
	for name, block := range map[string]func(t *testing.T, path string){
		"claimed by another process": func(t *testing.T, path string) { startClaimer(t, "unix", path).result(t) },
		"used without a claim": func(t *testing.T, path string) {
			listener, err := net.Listen("unix", path)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = listener.Close() })
		},
	} {
		dir := ports.SocketDir(t)
		sockets := func(names string) (words []string) {
			for _, name := range names {
				words = append(words, "unix", dir+"/"+string(name))
			}
			return words
		}
		isFree := func(names string) bool { return startClaimer(t, sockets(names)...).result(t) == "<nil>" }
		release, err := Take(noWait(), pairs(sockets("b")), true)
		if err != nil {
			t.Fatal(err)
		}
		block(t, dir+"/d")
		if _, err := Take(noWait(), pairs(sockets("abcde")), false); err == nil {
			t.Fatalf("%s: the claim succeeded", name)
		}
		if !isFree("ace") {
			t.Errorf("%s: the failed claim kept an address", name)
		}
		if isFree("b") {
			t.Errorf("%s: the failed claim ended an earlier one", name)
		}
		if release(); !isFree("b") {
			t.Errorf("%s: the earlier claim outlasts its release", name)
		}
	}
}

func TestErrorNamesInvalidAddress(t *testing.T) {
	t.Parallel()
	if _, err := Take(noWait(), pairs([]string{"tcp", "localhost:none"}), true); err == nil || !strings.Contains(err.Error(), "localhost:none") {
		t.Error(err)
	}
}

// Other programs, and releases of this one that make no claims, can share an address.
// The test runs alone, because another test's child keeps a released claim between its fork and its exec.
func TestListenerWithoutClaimIsDetected(t *testing.T) {
	for network, listen := range map[string]string{"tcp": "127.0.0.1:0", "unix": ports.SocketDir(t) + "/lock.sock"} {
		listener, err := net.Listen(network, listen)
		if err != nil {
			t.Fatal(err)
		}
		addr := Address{network, listener.Addr().String()}
		want := "cannot serve locks at " + addr.Address + ": another process uses that address; stop that process first, or give this one another address"
		if _, err := Take(noWait(), []Address{addr}, false); fmt.Sprint(err) != want {
			t.Errorf("%v, want %s", err, want)
		}
		release, err := Take(noWait(), []Address{addr}, true)
		if err != nil {
			t.Fatalf("the process conflicts with its own listener: %v", err)
		}
		release()
		_ = listener.Close()
		if release, err = Take(noWait(), []Address{addr}, false); err != nil {
			t.Fatal(err)
		}
		release()
	}
}
