package client

import (
	"slices"
	"sync"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// A replay sends its releases in batches, with a pause in between. There can be tens of thousands,
// and new requests must not queue behind them.
const (
	replayBatch = 64
	replayPause = time.Millisecond
)

// maxReplays limits how often one connection repeats a replay for a node that is not ready.
const maxReplays = 25

// startReplay sends a new active node the requests that it may have missed: cancellations of
// abandoned acquires, and recent releases. Repeating a release is harmless, because a token
// releases only its own grant.
func (c *Client) startReplay(cn *conn, change uint64) {
	c.goroutines.Go(func() {
		releases := c.recent.list(c.now())
		for range maxReplays {
			if c.replay(cn, releases) {
				c.router.replayDone(change)
				return
			}
			if !cn.pause(jitter(retryInterval)) || !c.router.isActive(cn) {
				return
			}
		}
	})
}

// replay sends the requests once, and reports whether the server has executed them all.
func (c *Client) replay(cn *conn, releases []pastRelease) bool {
	before := cn.countUnexecuted()
	return c.cancelAbandoned(cn) == nil && c.replayReleases(cn, releases) && cn.barrier() && cn.countUnexecuted() == before
}

func (cn *conn) countUnexecuted() uint64 {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return cn.unexecuted
}

func (r *router) isActive(cn *conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return cn.active
}

// claimReplay records the node behind cn if it is the newest active one. It returns the number of
// the change to replay on cn, or 0 if no replay is needed. A connection can break during a replay,
// so each new connection starts one until a replay completes. r.mu must be held.
func (r *router) claimReplay(cn *conn) (change uint64) {
	addr := cn.link.addr
	if !cn.active || cn.generation < r.lastGeneration || cn.generation == r.lastGeneration && addr > r.lastActive {
		return 0
	}
	if r.lastGeneration != 0 && (cn.generation != r.lastGeneration || addr != r.lastActive) {
		r.activeChanges++
	}
	r.lastGeneration, r.lastActive = cn.generation, addr
	if r.replayedFor == r.activeChanges || cn.replayedFor == r.activeChanges {
		return 0
	}
	cn.replayedFor = r.activeChanges
	return r.activeChanges
}

// replayDone records that the replay for a change has completed.
func (r *router) replayDone(change uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replayedFor = max(r.replayedFor, change)
}

// replayReleases sends the recent releases and reports whether it sent them all. The newest go
// first, because they are the most likely to be missing.
func (c *Client) replayReleases(cn *conn, list []pastRelease) bool {
	for i, past := range slices.Backward(list) {
		if done := len(list) - 1 - i; done > 0 && done%replayBatch == 0 && !cn.pause(replayPause) {
			return false
		}
		req := wire.Request{Op: wire.OpRelease, Tag: c.newTag(), Token: past.token, Key: []byte(past.key)}
		if cn.post(c.lifetime, &req, nil) != nil {
			return false
		}
	}
	return true
}

// pause waits for d and reports whether the connection is still in use.
func (cn *conn) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return !cn.draining.Load()
	case <-cn.closed:
		return false
	}
}

// barrier waits until the server has executed all requests sent so far, and reports whether it has.
// It cancels an acquire that never existed, which needs no access right and is answered in order. A
// ping would not do, because a server answers pings even while it buffers or redirects other
// requests.
func (cn *conn) barrier() bool {
	c := cn.link.client
	cl := c.newCall(wire.OpCancel, c.newTag(), "-")
	defer c.freeCall(cl)
	cl.req.Target = cl.req.Tag
	cl.sent = c.now()
	cl.deadline = cl.sent + int64(releaseTimeout)
	return cn.roundTrip(c.lifetime, cl) && !cl.result.isRetryable()
}

const (
	// recentWindow is how long the client remembers a release.
	recentWindow = 5 * time.Second
	// maxRecent is how many releases it remembers.
	maxRecent = 1 << 16
)

// recentReleases remembers the latest releases for a replay. An active node that crashes may have
// confirmed a release without replicating it.
type recentReleases struct {
	mu    sync.Mutex
	ring  []pastRelease // grows up to maxRecent
	first int
	count int
}

type pastRelease struct {
	key   string
	token uint64
	at    int64
}

func (r *recentReleases) add(key string, token uint64, now int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trim(now)
	if r.count == len(r.ring) {
		r.grow()
	}
	r.ring[(r.first+r.count)%len(r.ring)] = pastRelease{key, token, now}
	r.count++
}

func (r *recentReleases) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ring, r.first, r.count = nil, 0, 0
}

// trim drops the releases that are older than recentWindow.
func (r *recentReleases) trim(now int64) {
	for r.count > 0 && now-r.ring[r.first].at > int64(recentWindow) {
		r.dropOldest()
	}
}

func (r *recentReleases) dropOldest() {
	r.ring[r.first] = pastRelease{}
	r.first = (r.first + 1) % len(r.ring)
	r.count--
}

// grow doubles the ring. At maxRecent it drops the oldest release instead.
func (r *recentReleases) grow() {
	if len(r.ring) >= maxRecent {
		r.dropOldest()
		return
	}
	ring := make([]pastRelease, max(64, 2*len(r.ring)))
	copied := copy(ring, r.ring[r.first:])
	copy(ring[copied:], r.ring[:r.first])
	r.ring, r.first = ring, 0
}

// list returns the releases, oldest first.
func (r *recentReleases) list(now int64) []pastRelease {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trim(now)
	list := make([]pastRelease, r.count)
	for i := range list {
		list[i] = r.ring[(r.first+i)%len(r.ring)]
	}
	return list
}
