package history

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// maxPeriods is how many changes of the active node are remembered.
const maxPeriods = 100

// minIdle is the shortest idle time that is remembered. Every handoff has a shorter one.
const minIdle = time.Second

// Coverage says which times the node knows about, and which node knows about the others.
type Coverage struct {
	Started time.Time
	// KnownSince is when the node first became active, or zero.
	KnownSince time.Time
	// Periods are sorted by time, oldest first.
	Periods []Period
	// Idle has the times in which this node ran, but neither decided nor knew a node that did. They can
	// lie within Periods.
	Idle []Period
}

// Period is a time in which one node was active, and no other in between.
type Period struct {
	// Until is zero while the period goes on.
	From, Until time.Time
	// Other is the address of the active node. It is empty for this node.
	Other string
	// Cut reports whether the period still went on when an earlier process last saved the history.
	Cut bool

	// restored reports whether the period is from an earlier process, so that this one cannot continue it.
	restored bool
}

// current returns the period that goes on, or nil.
func (c *Coverage) current() *Period {
	if last := len(c.Periods) - 1; last >= 0 && c.Periods[last].Until.IsZero() {
		return &c.Periods[last]
	}
	return nil
}

func (c *Coverage) active() bool { return c.current() != nil && c.current().Other == "" }

func (c *Coverage) end(now time.Time) {
	if p := c.current(); p != nil {
		p.Until = now
	}
}

func (c *Coverage) begin(now time.Time, other string) {
	if last := len(c.Periods) - 1; last >= 0 && c.Periods[last].Other == other && !c.Periods[last].restored {
		c.Periods[last].Until = time.Time{}
		return
	}
	c.end(now)
	c.Periods = append(c.Periods[max(0, len(c.Periods)+1-maxPeriods):], Period{From: now, Other: other})
	if c.KnownSince.IsZero() && other == "" {
		c.KnownSince = now
	}
}

// setIdle begins, continues or ends an idle time.
func (c *Coverage) setIdle(now time.Time, idle bool) {
	i := slices.IndexFunc(c.Idle, func(p Period) bool { return p.Until.IsZero() })
	switch {
	case idle && i < 0:
		c.Idle = append(last(c.Idle, maxPeriods-1), Period{From: now})
	case idle, i < 0:
	case now.Sub(c.Idle[i].From) < minIdle:
		c.Idle = slices.Delete(c.Idle, i, i+1)
	default:
		c.Idle[i].Until = now
	}
}

// NotePause notes that the process has stood still until now. That matters only if it was active.
func (h *History) NotePause(length time.Duration) {
	if length < minIdle {
		return
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	c, now := &h.coverage, h.env.Wall()
	pause := Period{From: now.Add(-length), Until: now}
	wasActive := func(p Period) bool {
		return p.Other == "" && p.From.Before(pause.From) && (p.Until.IsZero() || p.Until.After(pause.From))
	}
	if slices.ContainsFunc(c.Periods, wasActive) {
		c.Idle = append(last(c.Idle, maxPeriods-1), pause)
		h.unsaved.periods = true
	}
}

// NoteStatus follows the node's service state.
func (h *History) NoteStatus(s service.Status) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.unsaved.periods = true

	if s.Mode == service.Deciding {
		h.activeSince.CompareAndSwap(int64(lockcore.Never), int64(h.env.Now()))
	} else if s.Mode != service.Frozen {
		h.activeSince.Store(int64(lockcore.Never))
	}

	now := h.env.Wall()
	h.mode = s.Mode
	h.coverage.setIdle(now, h.isIdle())
	switch {
	case s.Mode == service.Deciding:
		h.coverage.begin(now, "")
	case s.Mode == service.Redirecting && s.Active != "":
		h.coverage.begin(now, s.Active)
	case s.Mode != service.Frozen:
		h.coverage.end(now)
	}
}

// NoteDemotion is called before the tables become copies. They may be emptied then, and the past of their
// keys is forgotten. So the earlier time counts as unseen, even if the node stays frozen until it is active again.
func (h *History) NoteDemotion() {
	h.SettlePools()
	h.activeSince.Store(int64(lockcore.Never))
}

// NoteAuditFull follows the audit trail. While that is full, the active node takes no requests.
func (h *History) NoteAuditFull(full bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if full == h.auditFull {
		return
	}
	h.auditFull = full
	h.coverage.setIdle(h.env.Wall(), h.isIdle())
	h.unsaved.periods = true
}

func (h *History) isIdle() bool {
	if h.mode == service.Deciding {
		return h.auditFull
	}
	return h.mode == service.Buffering || h.mode == service.Frozen
}

func (h *History) endPeriod() { h.NoteStatus(service.Status{Mode: service.Refusing}) }

// Coverage returns which node was active when.
func (h *History) Coverage() Coverage {
	h.awaitLoaded()
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.coverage
	c.Periods = slices.Clone(c.Periods)
	c.Idle = slices.Clone(c.Idle)
	return c
}
