package caddymodule

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

// attack is what strangers do to a server.
type attack struct {
	name string
	// secured: they do it to the listener with TLS.
	secured bool
	// strangers is how many there are, and cut how many of them are to lose their connection.
	strangers, cut int
	// misuse does it on one connection until that fails.
	misuse func(conn net.Conn) error
	// says is the line that the log has about it.
	says string
}

// The limits of the server that is attacked.
const (
	clientsAttacked = 60
	slotsAttacked   = 200
)

var attacks = []attack{
	{
		"lines without an end", false, 100, 100, func(conn net.Conn) error {
			// More than the server reads after its last word, and the system takes.
			return sendAll(conn, bytes.Repeat([]byte("A 30 0 "), 10_000), 500)
		}, "a connection is closed that does not speak the lock protocol",
	}, {
		"replies that nobody reads", false, 20, 20, func(conn net.Conn) error {
			return sendAll(conn, bytes.Repeat([]byte("Q "+strings.Repeat("k", 1000)+"\n"), 100), 1000)
		}, "a connection is cut whose client does not read its replies",
	}, {
		"a byte now and then", false, 300, 300 - clientsAttacked, dribble,
		"a connection without a request makes room for another one",
	}, {
		"handshakes that never end", true, 50, 50, dribble,
		"handshake timed out",
	}, {
		"silence", true, 500, 500 - slotsAttacked, func(conn net.Conn) error {
			_, err := conn.Read(make([]byte, 1))
			return err
		}, "too many pending connections: evicted one during its handshake",
	},
}

// sendAll sends a text again and again, which has to fail.
func sendAll(conn net.Conn, text []byte, times int) error {
	for range times {
		if _, err := conn.Write(text); err != nil {
			return err
		}
	}
	return nil
}

// dribble sends the beginning of a TLS handshake, which is no request either, so slowly that
// it never ends.
func dribble(conn net.Conn) error {
	for _, b := range append([]byte{22, 3, 1, 8, 0, 1}, make([]byte, 2000)...) {
		if _, err := conn.Write([]byte{b}); err != nil {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
	return nil
}

// Whatever strangers do, a server cuts them off, says so once, keeps no more of what they
// send than it may, and serves others meanwhile, also those that come.
func TestProcessWithstandsStrangers(t *testing.T) {
	h := newHome(t)
	secured := clustertest.FreeAddr(t)
	config := guarded(t, secured, fmt.Sprintf("handshake_timeout 1s\nmax_connections %d", slotsAttacked))
	p := h.serve(strings.Replace(config, "layer4 {", fmt.Sprintf(`lock {
		max_connections %d
		client_timeout 1s
	}
	layer4 {
		%s {
			route {
				lock
			}
		}`, clientsAttacked, h.addr), 1))
	trusted := &tls.Config{RootCAs: internalCA(t, h.dir), ServerName: serverName}
	for _, a := range attacks {
		t.Run(a.name, func(t *testing.T) {
			come := func() *speaker { return speak(t, h.addr) }
			addr := h.addr
			if a.secured {
				come = func() *speaker { return speakTLS(t, secured, trusted) }
				addr = secured
			}
			p.withstands(t, a, addr, come)
		})
	}
}

// withstands attacks the process at an address where clients come.
func (p *process) withstands(t *testing.T, a attack, addr string, come func() *speaker) {
	client := come()
	wantLocks(client)
	before := p.memory()
	attackers := startAttack(t, a, addr)
	defer attackers.end()
	most := before
	eventually(t, func() error {
		wantLocks(client)
		newcomer := come()
		wantLocks(newcomer)
		_ = newcomer.conn.Close()
		most = max(most, p.memory())
		if cut := attackers.cut.Load(); cut < int64(a.cut) {
			return fmt.Errorf("of %d strangers %d are cut off, want %d", a.strangers, cut, a.cut)
		}
		return nil
	})
	// Each of them has sent, or asked for, much more than its part of that.
	if grown := most - before; grown > 100<<20 && !raceDetector {
		t.Errorf("the process has grown by %d MB", grown>>20)
	}
	if lines := strings.Count(p.output(), a.says); lines < 1 || lines > 12 { // ten of a client at once, and one more each minute
		t.Errorf("the log says %d times: %s", lines, a.says)
	}
}

// attackers are the strangers of an attack that goes on.
type attackers struct {
	conns   []net.Conn
	running sync.WaitGroup
	// cut counts those whose connection was ended by the server.
	cut atomic.Int64
}

func startAttack(t *testing.T, a attack, addr string) *attackers {
	t.Helper()
	all := new(attackers)
	for range a.strangers {
		conn, err := net.DialTimeout("tcp", addr, attempt)
		if err != nil {
			t.Error(err)
			break
		}
		all.conns = append(all.conns, conn)
		all.running.Go(func() {
			if err := a.misuse(conn); err != nil && !errors.Is(err, net.ErrClosed) {
				all.cut.Add(1)
			}
		})
	}
	return all
}

func (all *attackers) end() {
	closeAll(all.conns)
	all.running.Wait()
}

// memory is what the process has in memory, in bytes; 0 where that cannot be seen.
func (p *process) memory() int {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	if err != nil {
		return 0
	}
	for lines := bufio.NewScanner(bytes.NewReader(status)); lines.Scan(); {
		var kilobytes int
		if _, err := fmt.Sscanf(lines.Text(), "VmRSS: %d kB", &kilobytes); err == nil {
			return kilobytes << 10
		}
	}
	return 0
}
