package replication

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/session/outbox"
)

// Stats counts a node's own decisions since its creation, and describes its current load.
type Stats struct {
	Tally
	// Refused counts the refused requests by error code.
	Refused map[wire.Code]uint64
	// Conflicts counts the keys that had two holders. The node that stays active counts them.
	Conflicts uint64
	// WrongTokens counts the requests that look like guesses at a fencing token, and WrongTokenCuts
	// the clients disconnected for them. LastGuesser is the last such client, or nil.
	WrongTokens, WrongTokenCuts uint64
	LastGuesser                 *Guesser
	// BytesIn and BytesOut measure the traffic with clients.
	BytesIn, BytesOut uint64
	// Overflows counts the clients disconnected for not reading their replies.
	Overflows uint64

	// Held, Waiting and Contended count the held keys, the waiters, and the keys with waiters.
	// LongestWait is the age of the oldest waiter. The last two leave out the candidates of elections and
	// spreads. A standby describes its copy.
	Held, Waiting, Contended int
	LongestWait              time.Duration
	// Holders counts the holders of all keys. Each one counts against the limit on keys.
	Holders int
	// Connections counts the open client connections.
	Connections int
	Memory      MemoryUse

	// Limits has every limit with its rejections so far.
	Limits []ReachedLimit
	// Deadlocks has the possible deadlocks, the oldest first. A standby finds them in its copy. The
	// caller must not change it.
	Deadlocks []Deadlock
	// Monitored has the keys of [Options.Monitor], and the declared jobs.
	Monitored []MonitoredKey

	// BlockedBy says why the node has neither decided nor redirected requests for the time BlockedFor:
	// "audit", "role-change", "merge", "stop" or "not-ready". It is empty while the node serves.
	BlockedBy  string
	BlockedFor time.Duration
	// AuditError is set while the audit trail cannot be written.
	AuditError string
}

// Stats returns the current statistics. It visits every key with waiters.
func (n *Node) Stats() Stats {
	tables, traffic := n.shards.Stats(), n.sessions.Stats()
	s := Stats{
		Tally: tables.Tally, Refused: traffic.Refused, Conflicts: n.reconciler.Conflicts(),
		WrongTokens: traffic.Guesses, WrongTokenCuts: traffic.Guessers, LastGuesser: traffic.LastGuesser,
		BytesIn: traffic.BytesIn, BytesOut: traffic.BytesOut, Overflows: traffic.Overflows,
		Held: tables.Held, Waiting: tables.Waiting, Contended: tables.Contended, LongestWait: tables.LongestWait,
		Holders: tables.Holders, Connections: n.sessions.Conns.Count(), Memory: n.Memory(),
		Limits: n.ledger.ReachedLimits(n.env.Wall()), Deadlocks: n.deadlocks.Circles(), Monitored: n.monitoredKeys(),
	}
	s.BlockedBy, s.BlockedFor = n.sessions.Blocked()
	s.AuditError = n.trail.Fault()
	for reason, count := range tables.Refused {
		if count > 0 {
			s.Refused[outbox.CodeOf(lockcore.Refusal(reason))] += count
		}
	}
	return s
}
