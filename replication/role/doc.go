// Package role decides which node of a cluster is active and how that role moves between nodes.
//
// A [Machine] is a pure state machine without clock, goroutines or I/O. The caller passes each
// [Event] to [Machine.Step], applies the returned outputs in order, and sends a [Tick] by the time
// that [Machine.Due] returns.
//
// # Vocabulary
//
//   - A peer is another node of the cluster. It is live if this node has received something from it
//     within the failure timeout, and reachable if it is live and linked.
//   - A node's priority is its place in the peers list. The first node has the highest.
//   - A candidate is a node that may become active: it is on the list and not stopping. Candidates
//     that clients cannot reach rank last. A node has the role [Candidate] only while it prepares
//     to become active.
//   - A claim says that a node is active. It is indirect if it comes from one of that node's
//     followers.
//   - A rival is a second active node, usually after a partition.
//   - A generation numbers a period in which one node is active, like a term in Raft.
//   - A hold-off is the time for which an operator keeps the active role from a node.
//
// # Roles
//
//	Starting ──► Standby ◄─────────────────────────────────────┐
//	              │   ▲                                        │
//	   no node is │   │ another node                           │ a rival wins
//	       active ▼   │ is active                              │
//	            Candidate ─────────────────────────────────► Active ◄──► Verifying
//	                        has the most recent copy          │  ▲       (after a pause)
//	                                                          ▼  │ failed
//	             Standby ◄─────── Fenced ◄──────────────── HandingOff
//	                                       TakeOver sent
//
// A standby that receives TakeOver becomes active directly.
//
// # Invariants
//
//  1. one-active: once links have been stable for the failure timeout, exactly one node is active.
//     It is the live candidate of the highest priority, except during a failback delay, a hold-off or
//     a takeover on a slow disk, or while that candidate gets no copy.
//  2. A node that becomes active takes a generation above all that it knows. Two nodes never have
//     both the same generation and the same place.
//
// # What a quorum uses too
//
// A quorum elects with Raft instead of a [Machine], but watches its peers with the same parts: [Contact]
// says whether a peer is alive, [Pulse] whether this node was paused, [Succession] and [HoldOffs] when to
// hand off, and [Logger] has their log lines.
package role
