package replication

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// After each failed self-check, an outage must last longer to be reported. Otherwise overloaded
// nodes would keep handing off to each other. The threshold resets after a quiet period.
func TestSelfCheckBacksOffAfterOutages(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newHost(t)
		var deaf atomic.Bool
		env := h.env()
		env.Cluster = Cluster{
			Advertise: "a:1", Peers: []string{"a:1", "b:1"}, Secrets: []string{"a secret of nodes"},
			Dial: func(ctx context.Context, addr string) (net.Conn, error) {
				if addr != "a:1" || deaf.Load() {
					return nil, syscall.ECONNREFUSED
				}
				near, far := net.Pipe()
				go func() {
					_ = h.node.Serve(far)
					_ = far.Close()
				}()
				return near, nil
			},
		}
		if err := h.node.Start(t.Context(), env); err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := h.stop(); err != nil {
				t.Error(err)
			}
		}()
		timeout := env.Options.FailureTimeout
		noticed := func() int { return h.logs.FilterMessage("this node does not answer at its own address").Len() }
		outage := func(lasts time.Duration) (counts bool) {
			before := noticed()
			deaf.Store(true)
			time.Sleep(lasts)
			deaf.Store(false)
			time.Sleep(2 * timeout)
			return noticed() > before
		}
		// Avoid the instants of the pings, which come every timeout/2.
		time.Sleep(2*timeout + timeout/8)
		short, long := 3*timeout/2, 3*timeout
		for i, want := range []bool{true, false} {
			if outage(short) != want {
				t.Errorf("outage %d of %s: reported = %t, want %t", i+1, short, !want, want)
			}
		}
		if !outage(long) {
			t.Errorf("an outage of %s was not reported", long)
		}
		time.Sleep(outageMemory)
		if !outage(short) {
			t.Errorf("an outage of %s was not reported after a quiet period", short)
		}
	})
}

// At its connection limit, the process rejects the self-check like any other connection.
func TestFullNodePassesSelfCheck(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newHost(t)
		var full, deaf atomic.Bool
		var turnedAway atomic.Uint64
		env := h.env()
		env.TurnedAway = turnedAway.Load
		env.Cluster = Cluster{
			Advertise: "a:1", Peers: []string{"a:1", "b:1"}, Secrets: []string{"a secret of nodes"},
			Dial: func(_ context.Context, addr string) (net.Conn, error) {
				if addr != "a:1" || deaf.Load() {
					return nil, syscall.ECONNREFUSED
				}
				near, far := net.Pipe()
				if full.Load() {
					turnedAway.Add(1)
					_ = far.Close()
					return near, nil
				}
				go func() {
					_ = h.node.Serve(far)
					_ = far.Close()
				}()
				return near, nil
			},
		}
		if err := h.node.Start(t.Context(), env); err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := h.stop(); err != nil {
				t.Error(err)
			}
		}()
		timeout := env.Options.FailureTimeout
		noticed := func() int { return h.logs.FilterMessage("this node does not answer at its own address").Len() }
		time.Sleep(3 * timeout)
		full.Store(true)
		time.Sleep(20 * timeout)
		if noticed() != 0 {
			t.Error("a full node failed its self-check")
		}
		deaf.Store(true)
		time.Sleep(3 * timeout)
		if noticed() != 1 {
			t.Error("a node without a listener passed its self-check")
		}
	})
}
