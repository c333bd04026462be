package caddymodule

import (
	"context"
	"sync/atomic"
	"time"
)

// drainInterval is how often an exit checks whether the requests have ended.
const drainInterval = 5 * time.Millisecond

// exit tells the front ends that the process is exiting.
type exit struct {
	// began ends when the exit begins. alone ends then too, unless the node has peers.
	began, alone     context.Context
	begin, markAlone context.CancelFunc
	// requests counts the requests that hold or wait for a lock of the node.
	requests atomic.Int64
}

func newExit() *exit {
	e := new(exit)
	e.began, e.begin = context.WithCancel(context.Background())
	e.alone, e.markAlone = context.WithCancel(context.Background())
	return e
}

// shutdown stops the node while apps are still running, because the process is exiting.
//
// A single node first gives running requests half of its time to release their locks. Caddy has
// closed no listener yet, so other holders can still renew. The node must not run any longer,
// because it would expire the leases of holders that cannot reach it.
func (h *host) shutdown() error {
	h.exit.begin()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.fileLock == nil {
		return nil
	}
	began, timeout := time.Now(), newest(h.apps).settings.shutdownTimeout
	if len(clusterApp(h.apps).settings.cluster.Peers) < 2 {
		h.exit.markAlone()
		for h.exit.requests.Load() > 0 && time.Since(began) < timeout/2 {
			time.Sleep(drainInterval)
		}
	}
	return h.shutdownLocked(max(timeout/2, timeout-time.Since(began)))
}
