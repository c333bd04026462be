package adminapi

import "time"

// Severity says how bad a [Problem] is. Beside a state, it is empty if the state is good.
type Severity string

const (
	// Critical means that a node cannot grant locks, that a key may have two holders, or that no standby could
	// take over after a crash.
	Critical Severity = "critical"
	// Warning means that an operator should act.
	Warning Severity = "warning"
	// Info is worth knowing, but the node is healthy with it.
	Info Severity = "info"
)

// Problem is one finding about a node's health.
type Problem struct {
	// Code names the kind of problem for programs. The texts may change in any release.
	Code     string   `json:"code"`
	Severity Severity `json:"severity"`
	// Job reports whether clients' jobs cause the problem. It then says nothing about the cluster's health.
	Job bool `json:"job,omitempty"`
	// Summary is a sentence that does not change as time passes.
	Summary string `json:"summary"`
	// Detail has raw errors, times and counts, in one or more lines.
	Detail string `json:"detail,omitempty"`
	// Advice says what to do.
	Advice string `json:"advice"`
	// Node is the address of the node concerned, and Keys are the keys concerned.
	Node string `json:"node,omitempty"`
	Keys []Key  `json:"keys,omitempty"`
	// More counts the further problems with this code that the list leaves out.
	More int `json:"more,omitempty"`
}

// Expiry is the end of a certificate or an access token.
type Expiry struct {
	// Kind is [ExpiryCertificate], [ExpiryCA] or [ExpiryToken].
	Kind string `json:"kind"`
	// Name is the certificate's name, or the identity that the token authenticates.
	Name string `json:"name"`
	// Node is the peer that has the certificate. It is empty for the responding node.
	Node string `json:"node,omitempty"`
	File string `json:"file,omitempty"`
	// FileError says why the node rejects what File has now, and keeps this certificate.
	FileError string `json:"file_error,omitempty"`
	// Served reports whether clients must verify the certificate to connect.
	Served bool `json:"served,omitempty"`
	// From and Until are the bounds of the validity. A token has no From.
	From  time.Time `json:"from,omitzero"`
	Until time.Time `json:"until"`
	// Left is negative after the end.
	Left     Seconds  `json:"left"`
	Severity Severity `json:"severity"`
}

// The values of [Expiry.Kind].
const (
	ExpiryCertificate = "certificate"
	ExpiryCA          = "ca"
	ExpiryToken       = "access_token"
)

// Subject names what expires, as in "certificate lock-a.example.com".
func (e *Expiry) Subject() string {
	subject := "certificate " + e.Name
	switch e.Kind {
	case ExpiryToken:
		subject = "access token of " + e.Name
	case ExpiryCA:
		subject = "CA " + subject
	}

	if e.Node != "" {
		subject += " on " + e.Node
	}
	return subject
}

// Incidents counts recent events at the responding node.
type Incidents struct {
	// Conflicts counts the keys that had two holders, ExpiredWaited the leases that expired while others
	// waited, and Denied the requests that the access rules denied. They cover the last 15 minutes.
	Conflicts     uint64 `json:"conflicts"`
	ExpiredWaited uint64 `json:"expired_waited"`
	Denied        uint64 `json:"denied"`
	// Failovers to the node and FailedHandoffs from it cover the last 30 minutes.
	Failovers      uint64 `json:"failovers"`
	FailedHandoffs uint64 `json:"failed_handoffs"`
	// LostChanges is the least number of changes that the last of those failovers lost.
	LostChanges uint64 `json:"lost_changes"`
}
