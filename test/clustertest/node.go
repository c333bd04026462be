package clustertest

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// IsCaddy reports whether this process was started as a node. If so, TestMain must run Caddy
// instead of the tests.
func IsCaddy() bool { return caddytest.IsCaddy() }

// Timeout bounds every wait for something that must happen. Only a hung test reaches it.
const Timeout = caddytest.Timeout

// Node is one member of a cluster. Its address and home outlive restarts of its process.
type Node struct {
	*caddytest.Home
	// Addr is the address of the lock listener.
	Addr string

	tb   testing.TB
	host *Host // nil on the loopback interface
	dial func(addr string) (net.Conn, error)
	// server is the latest process, which may have exited. It is nil before the first start.
	server *caddytest.Server
}

func newNode(tb testing.TB, addr string) *Node {
	tb.Helper()
	home := caddytest.NewHome(tb)
	home.Name = addr
	return &Node{Home: home, Addr: addr, tb: tb}
}

// Host returns the node's host, or nil on the loopback interface.
func (n *Node) Host() *Host { return n.host }

// Pid returns the ID of the node's latest process, which may have exited.
func (n *Node) Pid() int { return n.server.Pid() }

// ask sends one request on a new connection and returns the reply line.
func (n *Node) ask(timeout time.Duration, request string) (string, error) {
	conn, err := n.dial(n.Addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	caller := nodetest.Caller{Conn: conn, Reader: bufio.NewReader(conn), Timeout: timeout}
	return caller.TryCall(request)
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

// Start starts a process with the Caddyfile that was written last. It does not wait until it answers.
func (n *Node) Start() {
	n.tb.Helper()
	if n.host != nil {
		n.server = n.host.launch(n.Home)
		return
	}
	n.server = n.Launch(n.Path("Caddyfile"))
}

// Running reports whether the process is running.
func (n *Node) Running() bool { return n.server != nil && n.server.Running() }

// Signal sends a signal to the process.
func (n *Node) Signal(sig syscall.Signal) {
	n.tb.Helper()
	n.server.Signal(sig)
}

// AwaitExit waits for the process to exit, and checks that its exit code is 0.
func (n *Node) AwaitExit() {
	n.tb.Helper()
	n.server.AwaitExit()
}

// Stop sends SIGTERM and waits for a clean exit.
func (n *Node) Stop() {
	n.tb.Helper()
	n.server.Stop()
}

// Kill sends SIGKILL and waits for the process to exit.
func (n *Node) Kill() {
	n.tb.Helper()
	n.server.Kill()
}

// KillAnd is like Kill, but calls meanwhile before it waits. The process may have exited before.
func (n *Node) KillAnd(meanwhile func()) {
	n.tb.Helper()
	_ = n.server.Cmd.Process.Kill()
	meanwhile()
	n.server.Wait()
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
