package role

import "strings"

// Logger takes the outputs of the kind [Log]. Its methods are the lines that both engines write.
type Logger func(Output)

// note writes a line. Programs match the event, so the text may change. Pass literals, because
// test/logs generates the manual's table of log lines from these calls.
func (l Logger) note(warn bool, event, text, peer string, detail ...string) {
	l(Output{Kind: Log, Event: event, Text: text, Detail: strings.Join(detail, " "), Peer: peer, Warn: warn})
}

// BecameActive logs this node's promotion.
func (l Logger) BecameActive(self string) {
	l.note(false, "became-active", "this node is active", self)
}

// Following logs that this node follows another node or generation.
func (l Logger) Following(active string) {
	l.note(false, "following", "following the active node", active)
}

// StandbySynced logs that a standby has caught up.
func (l Logger) StandbySynced(peer string) {
	l.note(false, "standby-synced", "a standby is in sync", peer)
}

// HandoffStarted logs the beginning of a handoff from this node.
func (l Logger) HandoffStarted(to string) { l.note(false, "handoff-started", "handing off", to) }

// HandoffDone logs that this node has given up the active role.
func (l Logger) HandoffDone(to string) { l.note(false, "handoff-done", "handed off", to) }

// HandoffFailed logs that this node has abandoned a handoff.
func (l Logger) HandoffFailed(to string) {
	l.note(true, "handoff-failed", "handoff failed: this node stays active", to)
}

// Alone logs the death of the last live peer.
func (l Logger) Alone(self string) { l.note(true, "alone", "no peer is reachable", self) }

// Reachability logs a changed result of the self-check.
func (l Logger) Reachability(self string, reachable bool) {
	if reachable {
		l.note(false, "reachable", "clients can reach this node again", self)
	} else {
		l.note(true, "unreachable", "clients cannot reach this node at its own address; check advertise, the listener and its certificate", self)
	}
}
