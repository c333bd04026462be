package sim

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/journal"
)

// exemption is a reason for which a check accepts the loss of a lock. README.md explains each.
type exemption int

const (
	exemptUntraceable exemption = iota
	exemptUnreplicated
	exemptUnrecorded
	exemptUnaware
	exemptRecovered
	exemptUnprotected
	exemptUnsaved
	numExemptions
)

var exemptionNames = [numExemptions]string{
	exemptUntraceable:  "untraceable lock",
	exemptUnreplicated: "unreplicated lock",
	exemptUnrecorded:   "unrecorded lock",
	exemptUnaware:      "unaware host",
	exemptRecovered:    "recovered quorum",
	exemptUnprotected:  "no standby in sync",
	exemptUnsaved:      "unsaved slot",
}

// exempt records that the run has used an exemption.
func (w *world) exempt(e exemption) {
	w.tracef("exemption: %s", exemptionNames[e])
	w.exemptions[e] = 1
}

// noteGone marks the locks that a host takes with it when its disk is erased, or when it leaves the cluster.
// Those are the locks that it has had, unless a node serves with them.
func (w *world) noteGone(h *host) {
	for _, l := range w.witness.locks {
		isServed := slices.ContainsFunc(w.processes(), func(p *process) bool { return p.serving && l.heldAt(p) })
		if slices.Contains(l.keepers, h) && !isServed {
			l.untraceable = true
		}
	}
}

// leavesNoTrace reports whether the cluster will never learn from the host's disk what its process has held.
func (h *host) leavesNoTrace() bool { return !h.member || h.disk.isBlank() }

// isUnrecorded reports whether no manifest names the lock's generation, because the node that answered could not
// write its own. That node may serve only if its manifest already says that its journal is incomplete.
func (w *world) isUnrecorded(l *witnessed) bool {
	if !l.from.manifestFailed || l.from.host.disk.manifest().Locks != "incomplete" {
		return false
	}

	return !slices.ContainsFunc(w.hosts, func(h *host) bool {
		m := h.disk.manifest()
		return max(m.Followed, m.Lineage.Last().Generation) >= l.generation
	})
}

// storedManifest has the fields of a manifest that tell a restart what it may lack.
type storedManifest struct {
	Locks    string
	Followed uint64
	Lineage  copies.Lineage
}

// manifest reads the manifest regardless of the disk's faults. A missing or damaged one is empty.
func (s *storage) manifest() (m storedManifest) {
	_, value, _ := journal.ReadSlots(s.journal.Clone(), "manifest")
	_, text, _ := bytes.Cut(value, []byte("\n"))
	_ = json.Unmarshal(text, &m)
	return m
}

// noteUnaware marks the locks of which a starting host cannot know. If its disk was erased, that is all of them.
// If it was the last to stop and returns within its peers' longest wait, it is those granted since its stop.
func (w *world) noteUnaware(h *host) {
	returnsQuickly := h.stoppedLastAt != 0 && w.now-h.stoppedLastAt < copies.LongestWait(h.options.FailureTimeout)
	for _, l := range w.witness.locks {
		missed := returnsQuickly && l.askedAt > h.stoppedLastAt
		if missed || h.disk.erased || h.leavesNoTrace() {
			l.unaware = append(l.unaware, h)
		}
	}
	h.stoppedLastAt = 0
	h.disk.erased = false
}

// noteRecovered marks the locks that an operator gives up by recovering a quorum at p.
func (w *world) noteRecovered(p *process) {
	for _, l := range w.witness.locks {
		l.givenUp = l.givenUp || !l.heldAt(p)
	}
}
