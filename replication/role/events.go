package role

import "time"

// An Event is one input of the machine.
type Event interface {
	apply(m *Machine, at Observed) []Output
}

// Step applies one event and returns what the node must do, in order. The outputs are valid until
// the next call.
func (m *Machine) Step(at Observed, e Event) []Output { return e.apply(m, at) }

// The events.
type (
	// Started is the first event. Stored is the last generation in the storage.
	Started struct{ Stored uint64 }
	// Reconfigured replaces the configuration. Self must stay the same.
	Reconfigured struct{ Config Config }
	// StopRequested begins a planned stop. Each attempt to hand off may take Within.
	StopRequested struct{ Within time.Duration }
	// Tick must come by the instant that Due returns. A late tick reveals a pause.
	Tick struct{}
	// LinkUp says that the node has a link to the peer.
	LinkUp struct{ Peer string }
	// LinkDown says that the link to the peer has ended.
	LinkDown struct{ Peer string }
	// DialFailed says that the node could not link to the peer. Refused means that no process
	// listens there, Rejected that the peer does not accept this node.
	DialFailed struct {
		Peer              string
		Refused, Rejected bool
	}
	// Delisted says that the peer runs but does not have this node on its list.
	Delisted struct{ Peer string }
	// Received carries a message from a linked peer.
	Received struct {
		Peer    string
		Message Message
	}
	// SyncChanged says whether a standby of this node is in sync.
	SyncChanged struct {
		Peer   string
		InSync bool
	}
	// CopyAdvanced says that the node's own copy has got further.
	CopyAdvanced struct{}
	// FetchEnded answers the output Fetch.
	FetchEnded struct {
		Peer string
		OK   bool
	}
	// SelfChecked says whether clients can reach this node.
	SelfChecked struct{ Reachable bool }
	// HandoffRequested passes the active role to a standby in sync, or to the best one if To is
	// empty. This node does not take the role back for Keep. Pass a pointer: Step sets Err if the
	// handoff cannot begin.
	HandoffRequested struct {
		To   string
		Keep time.Duration
		Err  error
	}
)

func (e Started) apply(m *Machine, at Observed) []Output       { return m.Start(at, e.Stored) }
func (e Reconfigured) apply(m *Machine, at Observed) []Output  { return m.Configure(at, e.Config) }
func (e StopRequested) apply(m *Machine, at Observed) []Output { return m.Stop(at, e.Within) }
func (Tick) apply(m *Machine, at Observed) []Output            { return m.Tick(at) }
func (e LinkUp) apply(m *Machine, at Observed) []Output        { return m.Linked(at, e.Peer) }
func (e LinkDown) apply(m *Machine, at Observed) []Output      { return m.Unlinked(at, e.Peer) }
func (e Delisted) apply(m *Machine, at Observed) []Output      { return m.Disowned(at, e.Peer) }
func (e Received) apply(m *Machine, at Observed) []Output      { return m.Receive(at, e.Peer, e.Message) }
func (e SyncChanged) apply(m *Machine, at Observed) []Output   { return m.Synced(at, e.Peer, e.InSync) }
func (CopyAdvanced) apply(m *Machine, at Observed) []Output    { return m.Progress(at) }
func (e FetchEnded) apply(m *Machine, at Observed) []Output    { return m.Fetched(at, e.Peer, e.OK) }
func (e SelfChecked) apply(m *Machine, at Observed) []Output   { return m.Reachable(at, e.Reachable) }

func (e DialFailed) apply(m *Machine, at Observed) []Output {
	return m.DialFailed(at, e.Peer, e.Refused, e.Rejected)
}

func (e *HandoffRequested) apply(m *Machine, at Observed) (out []Output) {
	out, e.Err = m.Handoff(at, e.To, e.Keep)
	return out
}
