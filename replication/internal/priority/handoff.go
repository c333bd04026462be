package priority

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/role"
)

// RequestHandoff implements [engine.Engine].
func (c *Controller) RequestHandoff(to string, keep time.Duration) error {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	request := role.HandoffRequested{To: to, Keep: keep}
	c.step(&request)
	switch {
	case c.machine == nil, errors.Is(request.Err, role.ErrNotActive):
		return engine.NotActiveError(c.following())
	case errors.Is(request.Err, role.ErrNoSuccessor) && !c.hasPeers():
		return engine.ErrNoPeers
	case errors.Is(request.Err, role.ErrNoSuccessor):
		return engine.NoSuccessorError(&c.config, to, slices.Contains(c.config.Peers, to), c.obstacle)
	}
	return request.Err
}

// DrainStandby implements [engine.Engine].
func (c *Controller) DrainStandby(keep time.Duration) (active string) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	if active = c.following(); active != "" {
		c.step(role.Drained{For: keep})
	}
	return active
}

// AwaitHandoff implements [engine.Engine].
func (c *Controller) AwaitHandoff(ctx context.Context) (active string, err error) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.WaitWhile(ctx, 2*c.Env.Options().FailureTimeout, c.handoffUndecided)
	switch {
	case c.machine == nil:
		return "", env.ErrStopped
	case c.machine.Following() != "":
		return c.machine.Following(), nil
	case c.machine.Role() == role.Active:
		return "", engine.ErrHandoffFailed
	}
	return "", engine.ErrHandoffUnsure
}

func (c *Controller) handoffUndecided() bool {
	return c.machine != nil && c.machine.Role() != role.Active && c.machine.Following() == ""
}

// Following implements [engine.Engine].
func (c *Controller) Following() string {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	return c.following()
}

func (c *Controller) following() string {
	if c.machine == nil {
		return ""
	}
	return c.machine.Following()
}

// obstacle says why a peer cannot take over.
func (c *Controller) obstacle(addr string) string {
	switch l, err := c.links[addr], c.dialErrors[addr].err; {
	case l == nil && err != nil:
		return fmt.Sprintf("is unreachable (%v)", err)
	case l == nil:
		return "is unreachable"
	case !l.InSync():
		return "is still catching up"
	}
	return "is stopping"
}

// awaitStandby delays the synchronous replies of a new generation. Every standby has to join the new log
// first, so a crash would otherwise lose the first grants. The bound is the one for a silent standby.
func (c *Controller) awaitStandby() {
	if c.expectsStandby() {
		c.standbyDue = c.Env.Now().Add(c.Env.Options().FailureTimeout)
		c.Sender.CloseGate()
	}
}

// checkStandbyWait ends that delay once a standby is in sync, none can come, or the time is up.
func (c *Controller) checkStandbyWait() {
	if c.standbyDue == 0 {
		return
	}
	if !c.expectsStandby() || c.standbyDue <= c.Env.Now() {
		c.standbyDue = 0
		c.checkAlone()
	}
}

// expectsStandby reports whether synchronous replication has no standby in sync, but a peer can become one. A
// peer that is stopping does not count, because its copy is about to go.
func (c *Controller) expectsStandby() (expects bool) {
	if !c.Env.Options().Sync {
		return false
	}

	for _, addr := range c.otherPeers() {
		switch l := c.links[addr]; {
		case !c.machine.Live(addr), c.machine.PeerInfo(addr).Stopping:
		case l == nil:
			expects = true // Its link has just broken.
		case l.InSync():
			return false
		case !l.mode.InQuorum && c.Ledger.Memory.CopyFits(l.CopyLimit()):
			expects = true
		}
	}
	return expects
}
