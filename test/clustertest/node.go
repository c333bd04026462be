package clustertest

import (
	"cmp"
	"context"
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

// asCaddy makes a test binary a caddy.
const asCaddy = "CADDYLOCK_CLUSTERTEST_AS_CADDY"

// IsCaddy reports whether this process was started to be a caddy. TestMain has to
// make it one then.
func IsCaddy() bool { return os.Getenv(asCaddy) != "" }

// Patience is how long a test waits for what must happen. It only ends one that
// hangs.
const Patience = 60 * time.Second

// Node is one node of a cluster, and its process while it runs.
type Node struct {
	// Addr is where it serves.
	Addr string
	// Binary is the program that Start starts, if it is not the usual one.
	Binary string

	tb   testing.TB
	host *Host // in a network of its own; or nil
	// dial connects to where it serves.
	dial func(addr string) (net.Conn, error)
	// dir holds its configuration, its data, and the socket of its admin endpoint.
	dir   string
	cmd   *exec.Cmd
	probe *LeakProbe
	// ended is closed when the process has ended.
	ended chan struct{}
}

func newNode(tb testing.TB, addr string) *Node {
	tb.Helper()
	// The name is short because that of a Unix socket is limited.
	dir, err := os.MkdirTemp("", "node")
	if err != nil {
		tb.Fatal(err)
	}
	n := &Node{Addr: addr, tb: tb, dir: dir, probe: NewLeakProbe(tb)}
	tb.Cleanup(func() {
		n.clean()
		_ = os.RemoveAll(dir)
	})
	return n
}

// shown is how much of a log a test shows that failed.
const shown = 1 << 16

// clean kills the process, and shows what it said if the test failed.
func (n *Node) clean() {
	if n.cmd != nil {
		_ = n.cmd.Process.Kill()
		<-n.ended
	}
	if n.tb.Failed() {
		log := n.log()
		n.tb.Logf("the end of the log of %s:\n%s", n.Addr, log[max(0, len(log)-shown):])
	}
}

func (n *Node) path(name string) string { return filepath.Join(n.dir, name) }

// Dir returns the directory of what the node keeps. Its data is in caddy, below.
func (n *Node) Dir() string { return n.dir }

// Host returns where the node is; nil if it has no host of its own.
func (n *Node) Host() *Host { return n.host }

// Pid returns the number of its process, also when that has ended.
func (n *Node) Pid() int { return n.cmd.Process.Pid }

// log is what the process has said, and the ones before it.
func (n *Node) log() string {
	text, _ := os.ReadFile(n.path("log"))
	return string(text)
}

// hasInSync reports whether the process, which is active, says that another node has all
// the locks. Nodes of every release say so at their admin endpoint.
func (n *Node) hasInSync(other *Node) bool {
	n.tb.Helper()
	answer, err := n.Ask(time.Second, http.MethodGet, "/lock/status", "")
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
	log, peer := n.log(), `","peer":"`+other.Addr+`"`
	last := func(event string) int { return strings.LastIndex(log, `"event":"`+event) }
	return last("standby-synced"+peer) > max(last("became-active"), last("peer-stopped"+peer), last("peer-dead"+peer))
}

// Command returns a command of the node's program, with its data.
func (n *Node) Command(args ...string) *exec.Cmd {
	n.tb.Helper()
	binary := cmp.Or(n.Binary, os.Getenv("CADDYLOCK_BINARY"))
	if binary == "" {
		var err error
		if binary, err = os.Executable(); err != nil {
			n.tb.Fatal(err)
		}
	}
	cmd := exec.Command(binary, args...)
	cmd.Env = append(os.Environ(), asCaddy+"=1", "HOME="+n.dir, "XDG_DATA_HOME="+n.dir, "XDG_CONFIG_HOME="+n.dir)
	return cmd
}

// Write writes the configuration that Start and Reload take.
func (n *Node) Write(config string) {
	n.tb.Helper()
	if err := os.WriteFile(n.path("Caddyfile"), []byte(config), 0o600); err != nil {
		n.tb.Fatal(err)
	}
}

// Admin returns the address of the admin endpoint.
func (n *Node) Admin() string { return "unix/" + n.path("admin") }

// Start starts the process. It does not wait until it answers.
func (n *Node) Start() {
	n.tb.Helper()
	log, err := os.OpenFile(n.path("log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		n.tb.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	n.cmd = n.Command("run", "--config", n.path("Caddyfile"), "--adapter", "caddyfile")
	n.cmd.Stdout, n.cmd.Stderr = log, log
	n.probe.Attach(n.cmd)
	if n.host != nil {
		err = n.host.start(n.cmd)
	} else {
		err = n.cmd.Start()
	}
	if err != nil {
		n.tb.Fatal(err)
	}
	cmd, ended := n.cmd, make(chan struct{})
	n.ended = ended
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
}

// Running reports whether the process runs.
func (n *Node) Running() bool {
	if n.cmd == nil {
		return false
	}
	select {
	case <-n.ended:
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

// WantEnd waits for the process to end, in good order.
func (n *Node) WantEnd() {
	n.tb.Helper()
	select {
	case <-n.ended:
	case <-time.After(Patience):
		n.tb.Fatalf("%s does not end", n.Addr)
	}
	if state := n.cmd.ProcessState; !state.Success() {
		n.tb.Errorf("%s ended with %s", n.Addr, state)
	}
}

// Kill ends the process in no order at all.
func (n *Node) Kill() {
	n.tb.Helper()
	n.Signal(syscall.SIGKILL)
	<-n.ended
}

// Run runs a command of caddy's on the process, such as stop.
func (n *Node) Run(args ...string) {
	n.tb.Helper()
	if out, err := n.Command(append(args, "--address", n.Admin())...).CombinedOutput(); err != nil {
		n.tb.Fatalf("caddy %v: %v\n%s", args, err, out)
	}
}

// Reload has the process take the configuration that was written last.
func (n *Node) Reload() {
	n.tb.Helper()
	n.Run("reload", "--config", n.path("Caddyfile"), "--adapter", "caddyfile")
}

// HandOff has the process, which is active, make another node active.
func (n *Node) HandOff() {
	n.tb.Helper()
	if _, err := n.Ask(Patience, http.MethodPost, "/lock/handoff", ""); err != nil {
		n.tb.Fatal(err)
	}
}

// Ask sends a request to the admin endpoint and returns the answer. A body is a
// Caddyfile. No success, and no answer in time, is an error.
func (n *Node) Ask(within time.Duration, method, uri, body string) (answer string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://caddy"+uri, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header = http.Header{"Content-Type": {"text/caddyfile"}, "Cache-Control": {"must-revalidate"}}
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", n.path("admin"))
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
