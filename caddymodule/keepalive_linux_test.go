package caddymodule

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

func TestKeepaliveEndsAVanishedPlainWaiter(t *testing.T) {
	effort.SkipIfQuick(t)
	for _, loop := range []string{"event_loop on", "event_loop off"} {
		t.Run("TCP, "+loop, func(t *testing.T) {
			addr := ports.Free(t)
			run(t, plainConfig(addr, loop))
			wantVanishedWaiterEnded(t, nodetest.Dial(t, addr), nil)
		})
		t.Run("TLS, "+loop, func(t *testing.T) {
			ca, addr := newAuthority(t), ports.Free(t)
			cert, key := ca.files(ca.issue(serverName))
			runFile(t, "../packaging/caddyfiles/tls-files.caddyfile", ":7301", addr,
				"/etc/caddy/lock.pem", cert, "/etc/caddy/lock-key.pem", key+"\n"+loop)
			config := &tls.Config{RootCAs: ca.pool(), ServerName: serverName}
			wantVanishedWaiterEnded(t, nodetest.DialTLS(t, addr, config), config)
		})
	}
	t.Run("beside HTTPS", func(t *testing.T) {
		addr := ports.Free(t)
		runFile(t, "../packaging/caddyfiles/beside-https.caddyfile", ":443", portOf(addr))
		config := &tls.Config{RootCAs: internalCA(t, os.Getenv("XDG_DATA_HOME")), ServerName: serverName}
		wantVanishedWaiterEnded(t, nodetest.DialTLS(t, addr, config), config)
	})
}

// wantVanishedWaiterEnded queues a plain waiter at the holder's address, with TLS unless config is nil.
func wantVanishedWaiterEnded(t *testing.T, holder *nodetest.Caller, config *tls.Config) {
	token := holder.Acquire("3600", "k")
	socket := nodetest.DialTCP(t, holder.Conn.RemoteAddr().String())
	var conn net.Conn = socket
	if config != nil {
		conn = tls.Client(socket, config)
	}
	waiter := nodetest.NewCaller(t, conn)
	waiter.Send("A 3600 0 k")
	// The socket moves to its event loop between these two requests at the latest.
	waiter.Release(waiter.Acquire("3600", "other"), "other")
	if got := holder.Call("Q k"); !strings.HasSuffix(got, " 1 k") {
		t.Fatalf("got %q, want one waiter", got)
	}

	// The test shortens the server's times, but does not turn keepalive on.
	accepted, err := socketBetween(socket.RemoteAddr().(*net.TCPAddr).Port, socket.LocalAddr().(*net.TCPAddr).Port)
	must(t, err)
	shorten := func(option int) (before int) {
		before, err := unix.GetsockoptInt(accepted, unix.IPPROTO_TCP, option)
		must(t, errors.Join(err, unix.SetsockoptInt(accepted, unix.IPPROTO_TCP, option, 1)))
		return before
	}
	if seconds := shorten(unix.TCP_KEEPCNT)*shorten(unix.TCP_KEEPINTVL) + shorten(unix.TCP_KEEPIDLE); seconds != 150 {
		t.Errorf("keepalive takes %d seconds, but the node and the manual count on 150", seconds)
	}

	vanish(t, socket)
	poll.Until(t, "the waiter is gone", func() bool { return strings.HasSuffix(holder.Call("Q k"), " 0 k") })
	holder.Release(token, "k")
	holder.ExpectHolder(nodetest.Free, "k")
}

// vanish makes a socket drop all packets, like a machine without power.
func vanish(t *testing.T, socket *net.TCPConn) {
	must(t, socket.SetKeepAlive(false))
	raw, err := socket.SyscallConn()
	must(t, err)
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	must(t, raw.Control(func(fd uintptr) {
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll)
	}))
	if errors.Is(err, unix.EPERM) {
		t.Skip("this user may not filter a socket's packets")
	}
	must(t, err)
}
