package caddymodule

import (
	"crypto/tls"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/caddymodule/internal/limits"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// flood opens up to limit silent connections as fast as possible. It stops when dials fail.
func flood(addr string, limit int) []net.Conn {
	const parallel = 64
	opened := make(chan net.Conn, limit)
	var opening sync.WaitGroup
	for range parallel {
		opening.Go(func() {
			for range limit / parallel {
				conn, err := net.DialTimeout("tcp", addr, time.Second)
				if err != nil {
					return
				}
				opened <- conn
				// Free the port once the server has closed. The search for a free one would take most of the time.
				go func() {
					_, _ = conn.Read(make([]byte, 1))
					_ = conn.(*net.TCPConn).SetLinger(0) // Sockets in TIME_WAIT would slow down later tests.
					conn.Close()
				}()
			}
		})
	}
	opening.Wait()
	close(opened)
	var conns []net.Conn
	for conn := range opened {
		conns = append(conns, conn)
	}
	return conns
}

// floodFileLimit is the lowest limit at which the gate sees a burst before it exhausts the
// descriptors.
const floodFileLimit = limits.RecommendedFiles

// limitFiles makes cmd run with at most floodFileLimit open files.
func limitFiles(cmd *exec.Cmd) {
	script := fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, floodFileLimit)
	cmd.Path = "/bin/sh"
	cmd.Args = append([]string{"sh", "-c", script}, cmd.Args...)
}

func TestProcessSurvivesFloodBeyondFileLimit(t *testing.T) {
	effort.SkipUnlessFull(t, "opens thousands of connections")
	for name, route := range map[string]string{"guarded": "lock_guard\nlock", "lock alone": "lock"} {
		t.Run(name, func(t *testing.T) {
			h := newHome(t)
			p := h.serve(`{
	admin off
	layer4 {
		`+h.addr+` {
			route {
				`+route+`
			}
		}
	}
}`, limitFiles)
			holder := nodetest.Dial(t, h.addr)
			token := holder.Acquire("3600", "k")
			closeAll(flood(h.addr, floodFileLimit*9/8))
			p.AwaitReady(h.addr)
			holder.ExpectHolder(token, "k")
		})
	}
}

func TestProcessAdmitsClientsDuringSilentFlood(t *testing.T) {
	effort.SkipUnlessFull(t, "opens thousands of connections")
	h := newHome(t)
	config := configFile(t, "../packaging/caddyfiles/tls-internal.caddyfile", ":7301", h.addr, ":7443", portOf(ports.Free(t)))
	h.start(strings.Replace(config, "{\n", "{\n\tadmin off\n", 1), limitFiles)
	trusted := &tls.Config{RootCAs: internalCA(t, h.Dir), ServerName: serverName}
	holder := nodetest.DialTLS(t, h.addr, trusted)
	token := holder.Acquire("3600", "k")

	conns := flood(h.addr, 10_000)
	defer closeAll(conns)
	another := nodetest.DialTLS(t, h.addr, trusted)
	another.ExpectHolder(token, "k")
	holder.Release(token, "k")
}
