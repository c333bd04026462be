package store

import (
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// Doubt says that a node may lack locks that clients still hold. The JSON names are part of the peer
// protocol and of the manifest.
type Doubt struct {
	// Since is when the loss was noticed.
	Since time.Time `json:"Since"`
	Cause string    `json:"Cause"`
	// Wait is how much longer the node grants nothing, because those locks may last so long. It is 0
	// if the node grants anyway.
	Wait time.Duration `json:"Wait,omitempty"`
}

// Waits reports whether the doubt keeps the node from granting. d may be nil.
func (d *Doubt) Waits() bool { return d != nil && d.Wait > 0 }

// WithoutWait returns a doubt about the same loss that lets the node grant.
func (d *Doubt) WithoutWait() *Doubt { return &Doubt{Since: d.Since, Cause: d.Cause} }

// SameLoss reports whether both doubts began as one. d may be nil.
func (d *Doubt) SameLoss(other *Doubt) bool { return d != nil && d.Since.Equal(other.Since) }

// maxCause bounds the bytes of a cause, so that it fits into the manifest.
const maxCause = 1 << 10

// Doubts holds the gap of a node's copy, and the doubt that reports it. A starting node can have an open
// gap without a doubt, because it has yet to ask its peers. The manifest keeps a doubt over a restart,
// which begins its wait again. The methods may be called concurrently, and do not block.
type Doubts struct {
	env      *env.Env
	manifest *manifestFile

	mu  sync.Mutex
	gap Gap
	// current is nil unless the node is in doubt. Its wait ends at until.
	current *Doubt
	until   lockcore.Instant
}

// New returns a doubt that begins now, and does not wait.
func (d *Doubts) New(cause string) *Doubt {
	return &Doubt{Since: d.env.Wall().UTC().Round(0), Cause: cause}
}

// Current returns the doubt with the rest of its wait, or nil.
func (d *Doubts) Current() *Doubt {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current == nil {
		return nil
	}

	doubt := *d.current
	doubt.Wait = d.until.Until(d.env.Now())
	if d.current.Waits() && !doubt.Waits() {
		d.accept("the longest lease has passed")
		return nil
	}
	return &doubt
}

// Gap returns what the node's copy may lack.
func (d *Doubts) Gap() Gap {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.gap
}

// SetGap replaces the gap. A closed gap ends the doubt. For an open one, report becomes the doubt unless it
// is nil, or the node has a doubt that is as grave.
func (d *Doubts) SetGap(gap Gap, report *Doubt) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.setGap(gap, report)
}

func (d *Doubts) setGap(gap Gap, report *Doubt) {
	if !gap.IsOpen() {
		d.end("this node has the latest locks of all nodes")
		return
	}

	if report != nil {
		waitsLonger := report.Wait > d.until.Until(d.env.Now())
		firstLoss := gap.Lost && !d.gap.Lost && !d.current.Waits()
		if d.current == nil || waitsLonger || firstLoss {
			d.begin(*report)
		}
	}
	d.gap = gap
	d.record()
}

// ReportLoss raises a doubt about locks that no peer can have.
func (d *Doubts) ReportLoss(cause string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	gap := d.gap
	gap.Lost = true
	d.setGap(gap, d.New(cause))
}

// Adopt takes the doubt and the gap of the node whose locks have replaced this node's. theirs may be nil.
func (d *Doubts) Adopt(theirs *Doubt, gap Gap) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if theirs == nil || d.WasAccepted(theirs) {
		d.end("another node's locks have replaced this node's")
		return
	}

	d.begin(*theirs)
	d.gap = gap
	d.record()
}

// Accept ends the doubt although its gap is open, and logs the reason.
func (d *Doubts) Accept(reason string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current != nil {
		d.accept(reason)
	}
}

// WasAccepted reports whether a peer's doubt, which may be nil, has been accepted here.
func (d *Doubts) WasAccepted(theirs *Doubt) bool {
	return theirs != nil && theirs.Since.Equal(d.manifest.get().Accepted)
}

// AcceptedSince reports whether a doubt that began in or after the generation has been accepted here.
func (d *Doubts) AcceptedSince(generation uint64) bool {
	accepted := d.manifest.get().Accepted
	return !accepted.IsZero() && oplog.ClockGeneration(accepted) >= generation
}

func (d *Doubts) accept(reason string) {
	d.manifest.change(func(m *manifest) { m.Accepted = d.current.Since })
	d.end(reason)
}

// begin makes a doubt the current one, unless it is that already.
func (d *Doubts) begin(doubt Doubt) {
	if d.current.SameLoss(&doubt) && d.current.Waits() == doubt.Waits() {
		return
	}
	doubt.Cause = doubt.Cause[:min(len(doubt.Cause), maxCause)]
	d.current = &doubt
	d.until = d.env.Now().Add(max(doubt.Wait, 0))

	message := "locks may have been lost: this node grants their keys anyway"
	if doubt.Wait > 0 {
		message = "locks may have been lost: this node grants nothing until they have expired"
	}
	d.env.Log().Error(message, zap.String("event", "locks-in-doubt"), zap.String("cause", doubt.Cause), zap.Duration("wait", doubt.Wait))
}

func (d *Doubts) end(reason string) {
	d.gap = Gap{}
	if d.current == nil {
		return
	}

	d.current = nil
	d.manifest.update(func(m *manifest) { m.Doubt, m.Gap = nil, Gap{} })
	d.env.Log().Info("the locks are no longer in doubt", zap.String("event", "doubt-ended"), zap.String("detail", reason))
}

// record puts the doubt into the manifest. A gap without a doubt follows from the files at every start.
func (d *Doubts) record() {
	if d.current != nil {
		d.manifest.update(func(m *manifest) { m.Doubt, m.Gap = d.current, d.gap })
	}
}
