package clustertest

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// asCaddyVariable is set in a test binary that should run as caddy.
const asCaddyVariable = "CADDYLOCK_CLUSTERTEST_AS_CADDY"

// IsCaddy reports whether this process was started as a node. If so, TestMain must run Caddy
// instead of the tests.
func IsCaddy() bool { return os.Getenv(asCaddyVariable) != "" }

// Timeout bounds every wait for something that must happen. Only a hung test reaches it.
const Timeout = 60 * time.Second

// Node is one member of a cluster. Its address and data outlive restarts of its process.
type Node struct {
	// Addr is the address of the lock listener.
	Addr string
	// Binary is the program to run. The default is $CADDYLOCK_BINARY, or else this test binary.
	Binary string

	tb   testing.TB
	host *Host // nil on the loopback interface
	dial func(addr string) (net.Conn, error)
	// dir holds the configuration, the data, the log and the admin socket.
	dir   string
	cmd   *exec.Cmd
	probe *LeakProbe
	// exited is closed when the process has exited.
	exited chan struct{}
}

func newNode(tb testing.TB, addr string) *Node {
	tb.Helper()
	n := &Node{Addr: addr, tb: tb, dir: socketDir(tb), probe: NewLeakProbe(tb)}
	tb.Cleanup(n.cleanUp)
	return n
}

// socketDir is like tb.TempDir, but its path is short enough for a Unix socket.
func socketDir(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp("", "node")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// logTailBytes is how much of each node's log a failed test prints.
const logTailBytes = 1 << 16

// cleanUp kills the process, and prints the end of its log if the test failed.
func (n *Node) cleanUp() {
	if n.Running() {
		_ = n.cmd.Process.Kill()
		if !n.waitForExit() {
			n.tb.Errorf("%s did not exit after SIGKILL", n.Addr)
		}
	}
	if n.tb.Failed() {
		log := n.Log()
		n.tb.Logf("the end of the log of %s:\n%s", n.Addr, log[max(0, len(log)-logTailBytes):])
	}
}

// Path returns the path of a file in the node's home directory.
func (n *Node) Path(name string) string { return filepath.Join(n.dir, name) }

// DataDir returns Caddy's data directory.
func (n *Node) DataDir() string { return n.Path("caddy") }

// Host returns the node's host, or nil on the loopback interface.
func (n *Node) Host() *Host { return n.host }

// Pid returns the ID of the node's latest process, which may have exited.
func (n *Node) Pid() int { return n.cmd.Process.Pid }

// Log returns the output of all the node's processes so far.
func (n *Node) Log() string {
	text, err := os.ReadFile(n.Path("log"))
	if err != nil && n.cmd != nil {
		n.tb.Error(err)
	}
	return string(text)
}

// ask sends one request on a new connection and returns the reply line.
func (n *Node) ask(timeout time.Duration, request string) (string, error) {
	conn, err := n.dial(n.Addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	if _, err := fmt.Fprintln(conn, request); err != nil {
		return "", err
	}
	return bufio.NewReader(conn).ReadString('\n')
}

// activeAddr returns the address of the node that n considers active, or "?" if there is none.
func (n *Node) activeAddr() (string, error) {
	reply, err := n.ask(time.Second, "H "+rand.Text()+" 1")
	if err != nil {
		return "", err
	}
	var role, addr string
	if _, err := fmt.Sscanf(reply, "H lock/1 %s %s", &role, &addr); err != nil {
		return "", fmt.Errorf("unexpected reply to hello: %q", reply)
	}
	if role == "active" {
		return n.Addr, nil
	}
	return addr, nil
}

// hasInSync reports whether the active node n considers other to be in sync. It asks the admin
// endpoint, which works with every release.
func (n *Node) hasInSync(other *Node) bool {
	n.tb.Helper()
	answer, err := n.AdminRequest(time.Second, http.MethodGet, "/lock/status", "")
	if err != nil {
		return n.hasLoggedInSync(other)
	}
	var status struct {
		Peers []struct {
			Address string
			Synced  bool
		}
	}
	if err := json.Unmarshal([]byte(answer), &status); err != nil {
		n.tb.Fatalf("the status of %s: %v", n.Addr, err)
	}
	for _, peer := range status.Peers {
		if peer.Address == other.Addr {
			return peer.Synced
		}
	}
	return false
}

// hasLoggedInSync is hasInSync for a process without an admin endpoint.
func (n *Node) hasLoggedInSync(other *Node) bool {
	log, peer := n.Log(), `","peer":"`+other.Addr+`"`
	last := func(event string) int { return strings.LastIndex(log, `"event":"`+event) }
	return last("standby-synced"+peer) > max(last("became-active"), last("peer-stopped"+peer), last("peer-dead"+peer))
}

// Command returns a command that runs the node's program in the node's environment. It is killed if
// it runs much longer than [Timeout].
func (n *Node) Command(args ...string) *exec.Cmd {
	n.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*Timeout)
	n.tb.Cleanup(cancel)
	return n.command(ctx, args...)
}

func (n *Node) command(ctx context.Context, args ...string) *exec.Cmd {
	n.tb.Helper()
	binary := cmp.Or(n.Binary, os.Getenv("CADDYLOCK_BINARY"))
	if binary == "" {
		var err error
		if binary, err = os.Executable(); err != nil {
			n.tb.Fatal(err)
		}
	}
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = append(os.Environ(), asCaddyVariable+"=1", "HOME="+n.dir, "XDG_DATA_HOME="+n.dir, "XDG_CONFIG_HOME="+n.dir)
	return cmd
}

// Write writes the Caddyfile for the next Start or Reload.
func (n *Node) Write(config string) {
	n.tb.Helper()
	if err := os.WriteFile(n.Path("Caddyfile"), []byte(config), 0o600); err != nil {
		n.tb.Fatal(err)
	}
}

// Admin returns the address of the admin endpoint.
func (n *Node) Admin() string { return "unix/" + n.Path("admin") }

// Start starts the process. It does not wait until it answers.
func (n *Node) Start() {
	n.tb.Helper()
	n.start(n.probe.Attach)
}

// start is Start with a function that completes the command.
func (n *Node) start(prepare func(*exec.Cmd)) {
	n.tb.Helper()
	log, err := os.OpenFile(n.Path("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		n.tb.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	n.cmd = n.command(context.Background(), "run", "--config", n.Path("Caddyfile"), "--adapter", "caddyfile")
	n.cmd.Stdout, n.cmd.Stderr = log, log
	prepare(n.cmd)
	if n.host != nil {
		err = n.host.start(n.cmd)
	} else {
		err = n.cmd.Start()
	}
	if err != nil {
		n.tb.Fatal(err)
	}
	cmd, exited := n.cmd, make(chan struct{})
	n.exited = exited
	go func() {
		_ = cmd.Wait()
		close(exited)
	}()
}

// Running reports whether the process is running.
func (n *Node) Running() bool {
	if n.exited == nil {
		return false
	}
	select {
	case <-n.exited:
		return false
	default:
		return true
	}
}

// Signal sends a signal to the process.
func (n *Node) Signal(sig syscall.Signal) {
	n.tb.Helper()
	if err := n.cmd.Process.Signal(sig); err != nil {
		n.tb.Fatal(err)
	}
}

// waitForExit reports whether the process has exited within [Timeout].
func (n *Node) waitForExit() bool {
	select {
	case <-n.exited:
		return true
	case <-time.After(Timeout):
		return false
	}
}

// AwaitExit waits for the process to exit, and checks that its exit code is 0.
func (n *Node) AwaitExit() {
	n.tb.Helper()
	if !n.waitForExit() {
		n.tb.Fatalf("%s did not exit", n.Addr)
	}
	if state := n.cmd.ProcessState; !state.Success() {
		n.tb.Errorf("%s exited with %s", n.Addr, state)
	}
}

// Stop sends SIGTERM and waits for a clean exit.
func (n *Node) Stop() {
	n.tb.Helper()
	n.Signal(syscall.SIGTERM)
	n.AwaitExit()
}

// Kill sends SIGKILL and waits for the process to exit.
func (n *Node) Kill() {
	n.tb.Helper()
	n.Signal(syscall.SIGKILL)
	n.KillAnd(func() {})
}

// KillAnd is like Kill, but calls meanwhile before it waits. The process may have exited before.
func (n *Node) KillAnd(meanwhile func()) {
	n.tb.Helper()
	_ = n.cmd.Process.Kill()
	meanwhile()
	if !n.waitForExit() {
		n.tb.Fatalf("%s did not exit after SIGKILL", n.Addr)
	}
}

// Run runs a caddy subcommand, such as stop, against the node's admin endpoint.
func (n *Node) Run(args ...string) {
	n.tb.Helper()
	if out, err := n.Command(append(args, "--address", n.Admin())...).CombinedOutput(); err != nil {
		n.tb.Fatalf("caddy %v: %v\n%s", args, err, out)
	}
}

// Reload loads the Caddyfile that was written last.
func (n *Node) Reload() {
	n.tb.Helper()
	n.Run("reload", "--config", n.Path("Caddyfile"), "--adapter", "caddyfile")
}

// HandOff asks the node, which must be active, to hand off to a standby.
func (n *Node) HandOff() {
	n.tb.Helper()
	if _, err := n.AdminRequest(Timeout, http.MethodPost, "/lock/handoff", ""); err != nil {
		n.tb.Fatal(err)
	}
}

// AdminRequest sends a request to the admin endpoint and returns the response body. The request
// body, if any, is a Caddyfile. A timeout or a status other than 200 is an error.
func (n *Node) AdminRequest(timeout time.Duration, method, uri, body string) (answer string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://caddy"+uri, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header = http.Header{"Content-Type": {"text/caddyfile"}, "Cache-Control": {"must-revalidate"}}
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", n.Path("admin"))
	}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, uri, response.Status, text)
	}
	return string(text), err
}
