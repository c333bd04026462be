package copies

import (
	"slices"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// A planned stop has only a few seconds to send the rest of the log. If they do not suffice, the standby is left
// behind: it lacks grants whose holders go on working. It waits [LongestWait] for the stopped node, because that
// has saved them, and most stops are restarts. Then it serves in doubt.
//
// The standby learns of this from the heartbeats, which overtake the entries. It cannot rely on the offer of a
// handoff, because the stopping node makes none to a standby that it has disconnected for lagging.

// stopsAfter reports whether the node has announced its stop with entries that a copy at p lacks.
func (s Source) stopsAfter(p oplog.Position) bool {
	return p.Generation < s.StopsAt.Generation || (p.Generation == s.StopsAt.Generation && p.Index < s.StopsAt.Index)
}

// wasLeftBehind reports whether the followed node has stopped before this one had all of its log.
func (v *View) wasLeftBehind() bool { return !v.Follows && v.Followed.stopsAfter(v.Position) }

// AwaitsFollowed reports whether this node must not take over yet, because it lacks the end of the followed node's
// log. That holds while it still follows too, because it can lose that node and take over in a single step.
func (v *View) AwaitsFollowed() bool {
	isBackWithoutThem := slices.ContainsFunc(v.Linked, func(p *Peer) bool {
		return p.Addr == v.Followed.Addr && p.Heard && !p.Stopping && v.Followed.stopsAfter(p.Position)
	})
	return v.Followed.stopsAfter(v.Position) && slices.Contains(v.Listed, v.Followed.Addr) && !isBackWithoutThem
}

// YieldsToWholeCopy reports whether this node was left behind, and a running peer has the whole log. That peer
// should take over whatever its priority, because a fetch would need the link that has just been too slow.
func (v *View) YieldsToWholeCopy() bool {
	return v.wasLeftBehind() && slices.ContainsFunc(v.Linked, func(p *Peer) bool { return !p.Stopping && !v.Followed.stopsAfter(p.Position) })
}
