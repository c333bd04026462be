package adminapi

// Blocked says that a node neither decides requests nor redirects them. That is normal for a moment, as
// in a handoff.
type Blocked struct {
	Cause string `json:"cause"`
	// Lasted is exact to about a second.
	Lasted Seconds `json:"lasted"`
}

// The values of [Blocked.Cause].
const (
	// BlockedByAudit means that the audit trail cannot be written, and its buffer is full.
	BlockedByAudit = "audit"
	// BlockedByRoleChange means that the node takes over, hands off, or verifies its role.
	BlockedByRoleChange = "role-change"
	// BlockedByMerge means that the node waits for the locks of the other side of a partition.
	BlockedByMerge = "merge"
	// BlockedByStop means that the node has stopped.
	BlockedByStop = "stop"
	// BlockedWithoutRole means that the node may not grant, and follows no node that does.
	BlockedWithoutRole = "not-ready"
)
