package role

import (
	"time"

	"github.com/caddylock/caddylock/replication/oplog"
)

// Role is what a node is to its cluster.
type Role string

// The roles. To others, who is handing off is still active.
const (
	Starting   Role = "starting"
	Standby    Role = "standby"
	Candidate  Role = "candidate"
	Active     Role = "active"
	HandingOff Role = "handing"
	// Fenced: "take over" was sent. The node decides nothing, and waits to hear that
	// its successor is active.
	Fenced Role = "fenced"
	// Checking: it was paused, and asks whether it still is active.
	Verifying Role = "checking"
)

// Roles returns all roles there are.
func Roles() []Role {
	return []Role{Starting, Standby, Candidate, Active, HandingOff, Fenced, Verifying}
}

// reigns reports whether the role is one of the active node: while no other has a
// greater generation, it is the one to follow.
func (r Role) reigns() bool { return r.decides() || r == Fenced || r == Verifying }

// decides reports whether a node of this role is active for sure, and so a rival of
// any other.
func (r Role) decides() bool { return r == Active || r == HandingOff }

// Message is a control message between two nodes. Exactly one field is set. The JSON
// names, here and in what the fields hold, are the peer protocol: nodes of other releases
// read them, so none may change.
type Message struct {
	Heartbeat *Heartbeat `json:"Heartbeat,omitempty"`
	// Ask wants a heartbeat back that repeats the number.
	Ask uint64 `json:"Ask,omitempty"`
	// Offer, Ready and TakeOver are the steps of a handoff.
	Offer    *Offer `json:"Offer,omitempty"`
	Ready    uint64 `json:"Ready,omitempty"`
	TakeOver uint64 `json:"TakeOver,omitempty"`
}

// Heartbeat is what a node tells of itself.
type Heartbeat struct {
	Role Role `json:"Role"`
	// Generation is the greatest one that the node has had or followed. If it
	// reigns, it is its own.
	Generation uint64 `json:"Generation"`
	// Seen is the greatest generation of any token it knows of.
	Seen uint64 `json:"Seen"`
	// Active is whom it follows, or itself if it reigns; empty if nobody is known.
	Active string `json:"Active,omitempty"`
	// Position is how far its copy has got; for an active node the end of its log.
	Position oplog.Position `json:"Position"`
	// Hears are the peers it hears itself.
	Hears []string `json:"Hears,omitempty"`
	// Peers is its peers list.
	Peers []string `json:"Peers"`
	// Timeout is after how much silence it takes others for dead, if that is less
	// than usualTimeout.
	Timeout time.Duration `json:"Timeout,omitempty"`
	// Candidate: it may become active.
	Candidate bool `json:"Candidate"`
	// Stopping: it ends soon.
	Stopping bool `json:"Stopping,omitempty"`
	// Unreachable: its clients cannot reach it.
	Unreachable bool `json:"Unreachable,omitempty"`
	// HeldOff are nodes that an operator wants not to be active, and for how long
	// yet. Who reigns says so: the next one is to know, too.
	HeldOff map[string]time.Duration `json:"HeldOff,omitempty"`
	// Waiting is how many acquires wait, if the node reigns: others know only some of them. The
	// shell fills it in.
	Waiting *int `json:"Waiting,omitempty"`
	// SecretMark tells which secret the node proves. The shell fills it in.
	SecretMark string `json:"SecretMark,omitempty"`
	// Answers is the Ask that this answers; 0 for none.
	Answers uint64 `json:"Answers,omitempty"`
}

// Offer tells a standby that it is to be active once it has all up to Number.
type Offer struct {
	ID         uint64 `json:"ID"`
	Generation uint64 `json:"Generation"`
	// Number is the end of the log, which nothing is added to any more. The shell
	// fills it in.
	Index uint64 `json:"Number"`
	// Keep is for how long the giver does not want the role back.
	Keep time.Duration `json:"Keep,omitempty"`
}

// Other names of two roles.
const (
	// Deprecated: Use HandingOff.
	Handing = HandingOff
	// Deprecated: Use Verifying.
	Checking = Verifying
)
