package role

import (
	"time"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// Role is a node's state in its cluster.
type Role string

// The roles. Their values are part of the peer protocol.
const (
	Starting   Role = "starting"
	Standby    Role = "standby"
	Candidate  Role = "candidate"
	Active     Role = "active"
	HandingOff Role = "handing"
	// A Fenced node has sent TakeOver. It decides nothing and waits for its successor.
	Fenced Role = "fenced"
	// A Verifying node was paused while active, and asks its peers whether it still is.
	Verifying Role = "checking"
)

// Roles returns all roles.
func Roles() []Role {
	return []Role{Starting, Standby, Candidate, Active, HandingOff, Fenced, Verifying}
}

// leads reports whether standbys follow a node in this role, unless they know a greater generation.
func (r Role) leads() bool { return r.isActive() || r == Fenced || r == Verifying }

// isActive reports whether a node in this role is certain that it is active. Two such nodes are
// rivals.
func (r Role) isActive() bool { return r == Active || r == HandingOff }

// Message is a control message between two nodes. Exactly one field is set. The JSON names here and
// in the nested types are the peer protocol and must not change.
type Message struct {
	Heartbeat *Heartbeat `json:"Heartbeat,omitempty"`
	// Ask requests a heartbeat whose Answers field repeats this number.
	Ask uint64 `json:"Ask,omitempty"`
	// Offer, Ready and TakeOver are the steps of a handoff.
	Offer    *Offer `json:"Offer,omitempty"`
	Ready    uint64 `json:"Ready,omitempty"`
	TakeOver uint64 `json:"TakeOver,omitempty"`
}

// Heartbeat describes its sender.
type Heartbeat struct {
	Role Role `json:"Role"`
	// Generation is the greatest one in which the sender was active or followed.
	Generation uint64 `json:"Generation"`
	// Seen is the greatest generation of any token that the sender knows.
	Seen uint64 `json:"Seen"`
	// Active is the node that the sender follows, or empty. It is the sender itself if that leads,
	// or runs a quorum.
	Active string `json:"Active,omitempty"`
	// Position is the position of the sender's copy, or the end of its log if it is active.
	Position oplog.Position `json:"Position"`
	// Hears lists the peers that the sender reaches directly.
	Hears []string `json:"Hears,omitempty"`
	// Peers is the sender's peers list.
	Peers []string `json:"Peers"`
	// Timeout is the sender's failure timeout, if that is shorter than assumedTimeout.
	Timeout time.Duration `json:"Timeout,omitempty"`
	// Candidate reports whether the sender may become active.
	Candidate bool `json:"Candidate"`
	// Stopping reports whether the sender has begun a planned stop.
	Stopping bool `json:"Stopping,omitempty"`
	// Unreachable reports whether clients cannot reach the sender.
	Unreachable bool `json:"Unreachable,omitempty"`
	// HeldOff has the remaining hold-offs that the sender announces. See [HoldOffs].
	HeldOff map[string]time.Duration `json:"HeldOff,omitempty"`
	// Chosen is the successor in a handoff that ends the successor's hold-off.
	Chosen string `json:"Chosen,omitempty"`
	// Waiting is the number of waiters on the active node. Standbys know only the resendable ones.
	// The caller fills it in.
	Waiting *int `json:"Waiting,omitempty"`
	// SecretMark identifies the secret that the sender authenticates with. The caller fills it in.
	SecretMark string `json:"SecretMark,omitempty"`
	// Answers is the Ask that this heartbeat answers, or 0.
	Answers uint64 `json:"Answers,omitempty"`
	// OtherRules reports whether the sender's access rules differ from the receiver's. It is not sent:
	// the receiving caller fills it in.
	OtherRules bool `json:"-"`
}

// Offer asks a standby to take over once its copy has reached Index.
type Offer struct {
	ID         uint64 `json:"ID"`
	Generation uint64 `json:"Generation"`
	// Index is the end of the frozen log. The caller fills it in.
	Index uint64 `json:"Number"`
	// Keep is the sender's hold-off: how long the role must not fail back to it.
	Keep time.Duration `json:"Keep,omitempty"`
}
