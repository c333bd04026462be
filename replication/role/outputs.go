package role

// OutputKind says which action an [Output] asks for.
type OutputKind uint8

// The kinds of output. The caller applies all outputs before it passes the next event.
const (
	// Send sends Message to Peer, if there is a link.
	Send OutputKind = iota + 1
	// CloseLink closes the link to Peer, which was declared dead.
	CloseLink
	// Join starts replicating from Peer, which is active in Generation.
	Join
	// Redirect redirects clients to Peer, which is active in Generation.
	Redirect
	// Buffer buffers requests, because no active node is known.
	Buffer
	// Fetch loads Peer's more recent copy. The caller answers with [FetchEnded].
	Fetch
	// Promote makes the node active in Generation. Planned is set after a handoff, where leases
	// keep their remaining time.
	Promote
	// BumpGeneration keeps the node active, in a new Generation.
	BumpGeneration
	// Freeze stops all decisions and buffers requests until Thaw, Demote or BumpGeneration.
	Freeze
	// Thaw resumes decisions. Paused is set after a pause, in which holders could not renew their
	// leases.
	Thaw
	// Demote ends the active role. If Rival is set, the node must send its grants to the next node
	// that it follows. After a handoff the successor already has them.
	Demote
	// ForgetPeer stops linking to Peer, which is dead and no longer on the list.
	ForgetPeer
	// Log writes a log line about Peer, which may be this node.
	Log
)

// Output is one action that the caller must perform.
type Output struct {
	Kind       OutputKind
	Peer       string
	Generation uint64
	Message    Message
	// Planned, Paused and Rival qualify Promote, Thaw and Demote.
	Planned, Paused, Rival bool
	// Event and Text are the stable name and the message of a log line. Detail holds the values
	// that vary, so that Text is constant.
	Event, Text, Detail string
	// Warn reports whether the log line is a warning.
	Warn bool
}

func (m *Machine) emit(o Output) { m.out = append(m.out, o) }

func (m *Machine) send(to string, msg Message) {
	m.emit(Output{Kind: Send, Peer: to, Message: msg})
}

func (m *Machine) emitLine(o Output) {
	o.Generation = m.generation
	m.emit(o)
}

// note logs a line that only this machine writes.
func (m *Machine) note(warn bool, event, text, peer string, detail ...string) {
	m.log.note(warn, event, text, peer, detail...)
}
