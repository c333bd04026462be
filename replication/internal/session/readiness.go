package session

import (
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// The readiness probe and the node's status both ask obstacle, so the status knows every reason for which
// requests get neither a decision nor a redirect.

// obstacle returns one of the causes of [adminapi.Blocked], or "" if requests are served.
func (s *Server) obstacle() string {
	switch mode := s.State.Mode(); {
	case mode == service.Redirecting:
		return ""
	case mode == service.Refusing:
		return adminapi.BlockedByStop
	case mode == service.Buffering:
		return adminapi.BlockedWithoutRole
	case s.auditBlocks() && s.Trail.Fault() != "": // A trail that is only slow lets requests pass in turn.
		return adminapi.BlockedByAudit
	case mode == service.Frozen:
		return adminapi.BlockedByRoleChange
	case s.State.Healing():
		return adminapi.BlockedByMerge
	}
	return ""
}

// ready answers a readiness probe. A change of role and a merge end by themselves, so they pass.
func (s *Server) ready() bool {
	switch s.obstacle() {
	case "", adminapi.BlockedByRoleChange, adminapi.BlockedByMerge:
		return s.State.Ready()
	}
	return false
}

// isProbe reports whether a line asks for readiness. Its answer must not wait behind the obstacle.
func isProbe(line []byte) bool {
	var r wire.Request
	return wire.ParseRequest(line, &r) == nil && r.Op == wire.OpReady
}

// blockage has the instant since which housekeeping has found an obstacle, or 0.
type blockage struct{ since atomic.Int64 }

func (s *Server) watchObstacle() {
	if s.obstacle() == "" {
		s.blockage.since.Store(0)
		return
	}
	s.blockage.since.CompareAndSwap(0, int64(s.Env.Now()))
}

// Blocked returns why requests are not served, or "". It also returns for how long, to within
// [HousekeepingInterval].
func (s *Server) Blocked() (cause string, lasted time.Duration) {
	cause = s.obstacle()
	since := lockcore.Instant(s.blockage.since.Load())
	if cause == "" || since == 0 {
		return cause, 0
	}
	return cause, s.Env.Now().Since(since)
}
