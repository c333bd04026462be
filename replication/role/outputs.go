package role

// OutputKind says what must be done.
type OutputKind uint8

// What a machine can want. Each output is carried out before the next input.
const (
	// Send: the message goes to the peer, if there is a link.
	Send OutputKind = iota + 1
	// CloseLink: the peer is declared dead.
	CloseLink
	// Join: the node follows the peer in a generation, and asks it for what it
	// lacks.
	Join
	// Redirect: requests are pointed to the peer, active in the generation.
	Redirect
	// Park: nobody is known to be active; requests wait.
	Buffer
	// Fetch: the peer's copy is fuller; it is taken before anything else. The
	// machine is told by Fetched.
	Fetch
	// Promote: the node is active now, in the generation. Planned: by a handoff, so
	// that leases go on with what is left of them.
	Promote
	// Raise: the node stays active, in a new generation.
	BumpGeneration
	// Freeze: nothing may be decided; requests wait. It is followed by Thaw,
	// Demote or Raise.
	Freeze
	// Thaw: deciding goes on. Paused: after a pause, which leases must not suffer
	// from.
	Thaw
	// Demote: the node is active no more. Its grants are to be sent to whom it
	// follows next, if Rival; after a handoff the other one has them.
	Demote
	// Dismiss: the peer was taken off the list and is dead. There is to be no link
	// with it any more.
	ForgetPeer
	// Note: a line for the log.
	Log
)

// Output is one thing that must be done.
type Output struct {
	Kind       OutputKind
	Peer       string
	Generation uint64
	Message    Message
	// Planned, Paused and Rival qualify Promote, Thaw and Demote.
	Planned, Paused, Rival bool
	// Event and Text are what a Note logs: its stable name, and a sentence.
	Event, Text string
	// Warn marks a note that somebody should look at.
	Warn bool
}
