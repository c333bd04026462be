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
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/leaks"
)

// asClaimer makes this test binary a process that claims the addresses it is given as
// arguments, network and address by turns, until its standard input ends.
const asClaimer = "CADDYLOCK_TEST_AS_CLAIMER"

func TestMain(m *testing.M) {
	if os.Getenv(asClaimer) == "" {
		leaks.Main(m)
	}
	_, err := Take(atOnce(), pairs(os.Args[1:]), true)
	fmt.Println(err)
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// atOnce is a context that leaves no time to wait.
func atOnce() context.Context {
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

// other is another process that claims addresses.
type other struct {
	cmd    *exec.Cmd
	stdin  io.Closer
	stdout *bufio.Reader
}

func begin(t *testing.T, words ...string) *other {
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
	return &other{cmd, stdin, bufio.NewReader(stdout)}
}

// says returns what came of its claim: "<nil>", or the error.
func (o *other) says(t *testing.T) string {
	t.Helper()
	line, err := o.stdout.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(line)
}

// lastPort is the last one that a test was given. Nothing is opened at these ports, so they
// need not be free.
var lastPort atomic.Int32

func init() { lastPort.Store(int32(20000 + os.Getpid()%20000)) }

func newPort() string { return fmt.Sprint(lastPort.Add(1)) }

func TestAnAddressBelongsToOneProcess(t *testing.T) {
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
		{"unix DIR/lock.sock", "unix DIR/../NAME/lock.sock", "DIR/lock.sock", true},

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
		dir := t.TempDir()
		fill := strings.NewReplacer("PORT", newPort(), "OTHER", newPort(), "DIR", dir, "NAME", filepath.Base(dir)).Replace
		if strings.Contains(fill(c.ours), "localhost") && !resolves(t, "localhost", "127.0.0.1") {
			continue
		}
		o := begin(t, strings.Fields(fill(c.theirs))...)
		if said := o.says(t); said != "<nil>" {
			t.Fatalf("claiming %s: %s", c.theirs, said)
		}
		release, err := Take(atOnce(), pairs(strings.Fields(fill(c.ours))), true)
		taken, refused := errors.AsType[*TakenError](err)
		if refused != c.refused || refused && (taken.Other != fill(c.names) || taken.PID != 0 && taken.PID != o.cmd.Process.Pid) {
			t.Errorf("%s beside %s: %v", c.ours, c.theirs, err)
		}
		if err == nil {
			release()
		}
	}
}

// resolves reports whether a name stands for an address on this machine.
func resolves(t *testing.T, name, want string) bool {
	t.Helper()
	addr, err := net.ResolveTCPAddr("tcp", name+":1")
	return err == nil && addr.IP.String() == want
}

func TestOfProcessesThatStartTogetherOneHasTheAddress(t *testing.T) {
	t.Parallel()
	port, next, dir := newPort(), newPort(), t.TempDir()
	var others []*other
	for i := range 12 {
		words := []string{"tcp", "127.0.0.1:" + port, "tcp", ":" + next, "unix", dir + "/lock.sock"}
		if i%2 == 0 {
			words = []string{"unix", dir + "/lock.sock", "tcp", "[::1]:" + next, "tcp", ":" + port}
		}
		others = append(others, begin(t, words...))
	}
	have := 0
	for _, o := range others {
		if said := o.says(t); said == "<nil>" {
			have++
		} else if !strings.HasPrefix(said, "cannot serve locks at ") {
			t.Error(said)
		}
	}
	if have != 1 {
		t.Errorf("%d processes have the addresses, want 1", have)
	}
}

func TestAClaimEndsWithItsProcess(t *testing.T) {
	t.Parallel()
	port, dir := newPort(), t.TempDir()
	words := []string{"tcp", ":" + port, "unix", dir + "/lock.sock"}
	o := begin(t, words...)
	if said := o.says(t); said != "<nil>" {
		t.Fatal(said)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	time.AfterFunc(3*pollInterval, func() { _ = o.cmd.Process.Kill() })
	release, err := Take(ctx, pairs(words), true)
	if err != nil {
		t.Fatal(err)
	}
	release()
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("the claim left %v behind, %v", left, err)
	}
}

func TestAClaimEndsWithItsLastUse(t *testing.T) {
	t.Parallel()
	port := newPort()
	words := []string{"tcp", ":" + port}
	first, err := Take(atOnce(), pairs(words), true)
	if err != nil {
		t.Fatal(err)
	}
	second, err := Take(atOnce(), pairs([]string{"tcp", "127.0.0.1:" + port, "tcp", ":" + port, "tcp", "0.0.0.0:" + port}), true)
	if err != nil {
		t.Fatal(err)
	}
	first()
	first()
	if said := begin(t, words...).says(t); !strings.Contains(said, fmt.Sprintf("(pid %d)", os.Getpid())) && runtime.GOOS == "linux" {
		t.Errorf("while one use is left another process is told %q", said)
	}
	second()
	if said := begin(t, words...).says(t); said != "<nil>" {
		t.Errorf("after the last use another process is told %q", said)
	}
}

func TestAFailedClaimGivesUpAllItsNewAddressesAndNoOthers(t *testing.T) {
	t.Parallel()
	for name, block := range map[string]func(t *testing.T, path string){
		"claimed by another process": func(t *testing.T, path string) { begin(t, "unix", path).says(t) },
		"used without a claim": func(t *testing.T, path string) {
			listener, err := net.Listen("unix", path)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = listener.Close() })
		},
	} {
		dir := t.TempDir()
		sockets := func(names string) (words []string) {
			for _, name := range names {
				words = append(words, "unix", dir+"/"+string(name))
			}
			return words
		}
		isFree := func(names string) bool { return begin(t, sockets(names)...).says(t) == "<nil>" }
		release, err := Take(atOnce(), pairs(sockets("b")), true)
		if err != nil {
			t.Fatal(err)
		}
		block(t, dir+"/d")
		if _, err := Take(atOnce(), pairs(sockets("abcde")), false); err == nil {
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

func TestWhatIsNoAddressIsNamed(t *testing.T) {
	t.Parallel()
	if _, err := Take(atOnce(), pairs([]string{"tcp", "localhost:none"}), true); err == nil || !strings.Contains(err.Error(), "localhost:none") {
		t.Error(err)
	}
}

// Other programs, and releases of this one that make no claims, can share an address.
func TestAListenerWithoutAClaimIsNoticed(t *testing.T) {
	t.Parallel()
	for network, listen := range map[string]string{"tcp": "127.0.0.1:0", "unix": t.TempDir() + "/lock.sock"} {
		listener, err := net.Listen(network, listen)
		if err != nil {
			t.Fatal(err)
		}
		addr := Address{network, listener.Addr().String()}
		want := "cannot serve locks at " + addr.Address + ": another process listens there; stop that process first, or give this one another address"
		if _, err := Take(atOnce(), []Address{addr}, false); fmt.Sprint(err) != want {
			t.Errorf("%v, want %s", err, want)
		}
		release, err := Take(atOnce(), []Address{addr}, true)
		if err != nil {
			t.Fatalf("a process is in its own way: %v", err)
		}
		release()
		_ = listener.Close()
		if release, err = Take(atOnce(), []Address{addr}, false); err != nil {
			t.Fatal(err)
		}
		release()
	}
}
