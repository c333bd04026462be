package chart

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// host is a network namespace. One thread stays in it, and starts its processes and connections.
type host struct {
	t      *testing.T
	thread int
	calls  chan func()
}

func newHost(t *testing.T) *host {
	h := &host{t: t, calls: make(chan func())}
	go func() {
		runtime.LockOSThread() // The thread ends with the goroutine.
		for call := range h.calls {
			call()
		}
	}()
	t.Cleanup(func() { close(h.calls) })
	must(t, h.do(func() error {
		h.thread = syscall.Gettid()
		return syscall.Unshare(syscall.CLONE_NEWNET)
	}))
	h.ip("link set lo up")
	return h
}

func (h *host) do(call func() error) error {
	result := make(chan error)
	h.calls <- func() { result <- call() }
	return <-result
}

// output runs a command on the host, and returns all that it prints.
func (h *host) output(cmd *exec.Cmd) (string, error) {
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := h.do(cmd.Run); err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, &out)
	}
	return strings.TrimSpace(out.String()), nil
}

func (h *host) ip(format string, args ...any) {
	_, err := h.output(exec.Command("ip", strings.Fields(fmt.Sprintf(format, args...))...))
	must(h.t, err)
}

// newBridge returns a host that connects other hosts. It has no route to the outside.
func newBridge(t *testing.T) *host {
	h := newHost(t)
	h.ip("link add br0 up type bridge")
	h.ip("address add 10.0.0.254/24 dev br0")
	return h
}

func address(ordinal int) string { return fmt.Sprint("10.0.0.", ordinal+1) }

// attach returns a new host on the bridge.
func (h *host) attach(ordinal int) *host {
	other := newHost(h.t)
	h.ip("link add pod%d up master br0 type veth peer name eth0 netns %d", ordinal, other.thread)
	other.ip("address add %s/24 dev eth0", address(ordinal))
	other.ip("link set eth0 up")
	return other
}

// get returns the body at a URL. Its host must be an IP address.
func (h *host) get(url string) string {
	dial := func(_ context.Context, network, addr string) (conn net.Conn, err error) {
		err = h.do(func() (err error) {
			conn, err = net.Dial(network, addr)
			return err
		})
		return conn, err
	}
	client := http.Client{Timeout: patience, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	reply, err := client.Get(url)
	must(h.t, err)
	defer func() { _ = reply.Body.Close() }()
	body, err := io.ReadAll(reply.Body)
	must(h.t, err)
	return string(body)
}
