package caddymodule

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/leaks"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// contend acquires and releases a contended key in a loop. It checks that the tokens increase.
func contend(c *nodetest.Caller, key string, until <-chan struct{}) error {
	defer c.HangUp()
	for last := uint64(0); !isClosed(until); {
		var token uint64
		reply, err := c.TryCall("A 60 0 " + key)
		if _, errs := fmt.Sscanf(reply, "A %d ", &token); err != nil || errs != nil || token <= last {
			return fmt.Errorf("acquiring after token %d: %q, %w", last, reply, errors.Join(err, errs))
		}
		last = token
		if reply, err := c.TryCall(fmt.Sprintf("R %d %s", token, key)); err != nil || !strings.HasPrefix(reply, "R ") {
			return fmt.Errorf("releasing: %q, %w", reply, err)
		}
	}
	return nil
}

// openAnswered opens connections and keeps the ones that got a reply. A closing listener may drop a
// connection before its first reply.
func openAnswered(addr string, until <-chan struct{}) []net.Conn {
	const limit = 200
	var kept []net.Conn
	for len(kept) < limit && !isClosed(until) {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			continue
		}
		if nodetest.Ping(conn) != nil {
			_ = conn.Close()
			continue
		}
		kept = append(kept, conn)
	}
	return kept
}

// reloadUnderLoad checks that reloads lose no lock, waiter or established connection.
func reloadUnderLoad(t *testing.T, addr string, times int) {
	holder, waiter := nodetest.Dial(t, addr), nodetest.Dial(t, addr)
	token := holder.Acquire("3600", "held")
	waiter.Send("A 3600 0 held")
	waiter.Expect("P", "P")

	done := make(chan struct{})
	var working sync.WaitGroup
	for range 3 {
		worker := nodetest.Dial(t, addr)
		worker.Expect("P", "P")
		working.Go(func() {
			if err := contend(worker, "busy", done); err != nil {
				t.Error(err)
			}
		})
	}
	var kept []net.Conn
	working.Go(func() { kept = openAnswered(addr, done) })
	for i := range times {
		mustLoad(t, plainConfig(addr, fmt.Sprintf("max_keys %d", 1000+i)))
		waiter.Expect("P", "P") // The node disconnects a waiter that stays silent.
	}
	close(done)
	working.Wait()

	for _, conn := range kept {
		if err := nodetest.Ping(conn); err != nil {
			t.Errorf("lost an established connection: %v", err)
		}
	}
	holder.ExpectHolder(token, "held")
	holder.Release(token, "held")
	waiter.ReceiveGrant("held")
	t.Logf("%d connections opened during the reloads", len(kept))
	closeAll(append(kept, holder.Conn, waiter.Conn))
}

// Guards against the bug in https://github.com/porech/caddy-maxmind-geolocation/issues/17
func TestReloadsUnderLoadLoseNothing(t *testing.T) {
	addr := ports.Free(t)
	run(t, plainConfig(addr, ""))
	reloadUnderLoad(t, addr, effort.Of(20, 100))
}

func TestUnixSocketSurvivesReloads(t *testing.T) {
	dir := ports.SocketDir(t)
	addr := dir + "/lock.sock"
	run(t, plainConfig("unix/"+addr, ""))
	nodetest.Dial(t, addr).Expect("P", "P")
	for range 20 {
		mustLoad(t, plainConfig("unix/"+addr, ""))
		nodetest.Dial(t, addr).Expect("P", "P")
	}
}

func TestReloadsLeakNothing(t *testing.T) {
	addr := ports.Free(t)
	freshDirs(t)
	// Caddy and the event loops start some things once for the whole process.
	mustLoad(t, plainConfig(addr, ""))
	nodetest.Dial(t, addr).Expect("P", "P")
	stop(t)
	before := goleak.IgnoreCurrent()
	descriptors := leaks.Descriptors()

	mustLoad(t, plainConfig(addr, ""))
	reloadUnderLoad(t, addr, 100)
	stop(t)

	// The loops may have changed goroutines.
	const loop = "github.com/caddylock/caddylock/internal/eventloop.(*loop)."
	goleak.VerifyNone(t, before, goleak.IgnoreAnyFunction(loop+"run"))
	if n, exists := hosts.References(nodeName); exists {
		t.Errorf("%d references to the host are left", n)
	}
	poll.UntilNil(t, func() error {
		if open := gateOpen(); open != 0 {
			return fmt.Errorf("got %d slots in use, want 0", open)
		}
		if now := leaks.Descriptors(); len(now) > len(descriptors) {
			return fmt.Errorf("got the descriptors %q, want no more than %q", now, descriptors)
		}
		return nil
	})
}

func gateOpen() int { return readInUse().Slots }
