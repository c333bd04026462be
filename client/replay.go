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

// startReplay sends a new active node the requests that it may have missed: cancellations of
// abandoned acquires, and recent releases. Repeating a release is harmless, because a token
// releases only its own grant. Each request is repeated until the node has executed it, or its lease
// would have ended.
func (c *Client) startReplay(cn *conn, change uint64) {
	c.goroutines.Go(func() {
		releases := c.recent.beginReplay(change, c.now())
		for !c.replay(cn, releases) {
			if !cn.pause(jitter(retryInterval)) || !c.router.isActive(cn) {
				return
			}

			now := c.now()
			releases = withoutExpired(releases, now)
			if len(releases) == 0 && !c.abandoned.anyLasts(now) {
				break
			}
		}

		c.recent.endReplay(change)
		c.router.replayDone(change)
	})
}

// replay sends the requests once, and reports whether the server has executed them all.
func (c *Client) replay(cn *conn, releases []pastRelease) bool {
	unexecutedBefore, denialsBefore := cn.countRefusals()
	if c.cancelAbandoned(cn) != nil || !c.replayReleases(cn, releases) || !cn.barrier() {
		return false
	}

	unexecuted, denials := cn.countRefusals()
	if denials != denialsBefore && cn.isOutdated() {
		c.router.replaceOutdated(cn) // The next connection starts its own replay.
		return false
	}
	return unexecuted == unexecutedBefore
}

func (cn *conn) countRefusals() (unexecuted, denials uint64) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return cn.unexecuted, cn.denials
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

// countChanges returns how often the active node has changed.
func (r *router) countChanges() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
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
	if !cn.roundTrip(c.lifetime, cl) {
		return false
	}
	if cl.result.kind == wire.KindMoved {
		c.router.redirected(cn, &cl.result) // An idle client has no other request that would find out.
	}
	return !cl.result.isRetryable()
}

const (
	// recentWindow is how long the client remembers a release, unless a replay is unfinished.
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
	// begun and ended are the last changes of the active node whose replays have begun and ended. In
	// between no release gets too old, because the replay may have to restart on another connection.
	begun, ended uint64
}

type pastRelease struct {
	key   string
	token uint64
	at    int64
	// expires is when the lease would have ended without the release.
	expires int64
}

func withoutExpired(list []pastRelease, now int64) []pastRelease {
	return slices.DeleteFunc(list, func(past pastRelease) bool { return past.expires < now })
}

// add remembers the release of a lock whose lease the client does not know.
func (r *recentReleases) add(key string, token uint64, now int64) {
	r.addWithLease(key, token, now, DefaultLease)
}

// addWithLease remembers the release of a lock that had the given lease left. That counts as at least
// recentWindow, because a new active node extends leases that are about to end.
func (r *recentReleases) addWithLease(key string, token uint64, now int64, lease time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trim(now)
	if r.count == len(r.ring) {
		r.grow()
	}
	r.ring[(r.first+r.count)%len(r.ring)] = pastRelease{key, token, now, now + int64(max(lease, recentWindow))}
	r.count++
}

// beginReplay returns the releases to replay for a change, and keeps them until endReplay.
func (r *recentReleases) beginReplay(change uint64, now int64) []pastRelease {
	r.mu.Lock()
	r.trim(now)
	r.begun = max(r.begun, change)
	r.mu.Unlock()

	return withoutExpired(r.list(now), now)
}

func (r *recentReleases) endReplay(change uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = max(r.ended, change)
}

func (r *recentReleases) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ring, r.first, r.count = nil, 0, 0
}

// trim drops the releases that are older than recentWindow, unless a replay is unfinished.
func (r *recentReleases) trim(now int64) {
	if r.begun > r.ended {
		return
	}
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
