package role

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// Contact watches one peer: whether it is alive, in sync, and has the same peers list. Both engines
// embed it in their state of a peer.
type Contact struct {
	addr string
	log  Logger
	// last is the peer's latest heartbeat, or nil.
	last *Heartbeat
	// silentSince is the time of the last frame, or when this node began to wait for one.
	silentSince lockcore.Instant
	// dead reports whether the peer was declared dead and has sent no heartbeat since.
	dead bool
	// listDiff describes how the peer's list differs from this node's. It is empty if they agree.
	listDiff string
	// synced reports whether the peer follows this node and is in sync.
	synced      bool
	syncedSince lockcore.Instant
	crashes     crashes
}

// NewContact begins to watch the peer at addr.
func NewContact(addr string, now lockcore.Instant, log Logger) Contact {
	return Contact{addr: addr, log: log, silentSince: now}
}

// Heartbeat returns the peer's latest heartbeat, or nil. It may be from an earlier process.
func (c *Contact) Heartbeat() *Heartbeat { return c.last }

// SilentSince returns the time from which the failure timeout counts.
func (c *Contact) SilentSince() lockcore.Instant { return c.silentSince }

// Heard restarts the failure timeout.
func (c *Contact) Heard(now lockcore.Instant) { c.silentSince = max(c.silentSince, now) }

// Silent reports whether the peer has sent nothing for the failure timeout.
func (c *Contact) Silent(now lockcore.Instant, timeout time.Duration) bool {
	return c.silentSince.Add(timeout) <= now
}

// Known reports whether the peer has sent a heartbeat, and was not declared dead since.
func (c *Contact) Known() bool { return c.last != nil && !c.dead }

// Alive reports whether the peer is known and not silent. Refused dials can show its death sooner.
func (c *Contact) Alive(now lockcore.Instant, timeout time.Duration) bool {
	return c.Known() && !c.Silent(now, timeout)
}

// ChangeTimeout prepares for a new failure timeout. A live peer keeps its old heartbeat interval until
// it learns of a shorter timeout, so that one starts now, unless the old one ends first.
func (c *Contact) ChangeTimeout(now lockcore.Instant, from, to time.Duration) {
	if c.Alive(now, from) {
		c.Heard(min(now, c.silentSince.Add(from-to)))
	}
}

// Receive records a heartbeat, and reports whether it is valid. peers is this node's list.
func (c *Contact) Receive(h *Heartbeat, peers []string) (valid bool) {
	if max(h.Generation, h.Seen) > oplog.MaxGeneration {
		c.log.note(true, "peer-generation-invalid", "ignored a heartbeat with an impossible generation; check the peer's clock", c.addr)
		return false
	}

	known := c.Known()
	c.last, c.dead = h, false
	c.CompareLists(peers)
	if !known {
		c.log.note(false, "peer-alive", "a peer is reachable", c.addr)
	}
	return true
}

// CompareLists logs how the peer's list differs from this node's, once per change.
func (c *Contact) CompareLists(peers []string) {
	var difference, detail string
	if c.last != nil && !slices.Equal(c.last.Peers, peers) {
		detail = fmt.Sprintf("this node has %v, the peer has %v", peers, c.last.Peers)
		difference = "the peers lists differ: " + detail
	}

	switch difference {
	case c.listDiff:
	case "":
		c.log.note(false, "peers-lists-agree", "the peers lists agree again", c.addr)
	default:
		c.log.note(true, "peers-lists-differ", "the peers lists differ", c.addr, detail)
	}
	c.listDiff = difference
}

// DeclareDead marks a known peer as dead until its next heartbeat. rejects reports whether it runs,
// but does not accept this node.
func (c *Contact) DeclareDead(rejects bool) {
	c.dead = true
	switch {
	case c.last.Stopping:
		c.log.note(false, "peer-stopped", "a peer has stopped", c.addr)
	case rejects:
		c.log.note(true, "peer-rejects-node", "a peer is considered dead: it rejects this node; compare its secret and its peers list", c.addr)
	default:
		c.log.note(true, "peer-dead", "a peer is unreachable", c.addr)
	}
}

// DiedActive records that the peer was the active node when it died. Unless it had announced a stop,
// that lengthens its failback delay.
func (c *Contact) DiedActive(now lockcore.Instant) {
	if c.last == nil || !c.last.Stopping {
		c.crashes.record(now)
		c.log.note(true, "active-lost", "lost the active node", c.addr)
	}
}

// SetSynced records whether the peer is in sync with this node, and reports whether that is a change.
func (c *Contact) SetSynced(now lockcore.Instant, synced bool) (changed bool) {
	if c.synced == synced {
		return false
	}
	c.synced, c.syncedSince = synced, now
	return true
}

// minHeartbeatInterval suffices for the shortest failure timeout that can be configured. Without a
// floor, two nodes could do nothing but answer each other's heartbeats.
const minHeartbeatInterval = 5 * time.Millisecond

// FitInterval shortens a heartbeat interval if the peer's failure timeout needs that. Timeouts differ
// during a rolling reload.
func (c *Contact) FitInterval(interval time.Duration) time.Duration {
	if c.last == nil || c.last.Timeout <= 0 {
		return interval
	}
	return min(interval, max(c.last.Timeout/2, minHeartbeatInterval))
}

// Trouble describes a problem that a live peer's heartbeat shows, or returns "".
func (c *Contact) Trouble() string { return cmp.Or(c.listDiff, SelfCheckTrouble(c.last.Unreachable)) }

// SelfCheckTrouble describes a node that clients cannot reach, and returns "" for any other.
func SelfCheckTrouble(unreachable bool) string {
	if unreachable {
		return "clients cannot reach it at its own address"
	}
	return ""
}
