package priority

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/role"
)

// Errors of AwaitHandoff.
var (
	ErrHandoffFailed = errors.New("the handoff failed: this node stays active")
	ErrHandoffUnsure = errors.New("the other node has not confirmed the handoff")
)

// RequestHandoff begins a handoff to the given node, or to the best standby if to is empty. This
// node does not take the role back for keep.
func (c *Controller) RequestHandoff(to string, keep time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	request := role.HandoffRequested{To: to, Keep: keep}
	c.step(&request)
	switch {
	case c.machine == nil, errors.Is(request.Err, role.ErrNotActive):
		return c.notActiveError()
	case errors.Is(request.Err, role.ErrNoSuccessor):
		return NoSuccessorError(c.explainNoSuccessor(to))
	}
	return request.Err
}

// DrainStandby keeps the active role from this node for keep, and returns the active node. It does
// nothing and returns "" unless this node follows one.
func (c *Controller) DrainStandby(keep time.Duration) (active string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.machine != nil && c.machine.Following() != "" {
		active = c.machine.Following()
		c.step(role.Drained{For: keep})
	}
	return active
}

// AwaitHandoff waits for the result of a handoff, and returns the new active node.
func (c *Controller) AwaitHandoff(ctx context.Context) (active string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waitWhile(ctx, 2*c.Env.Options().FailureTimeout, c.handoffUndecided)
	switch {
	case c.machine == nil:
		return "", env.ErrStopped
	case c.machine.Following() != "":
		return c.machine.Following(), nil
	case c.machine.Role() == role.Active:
		return "", ErrHandoffFailed
	}
	return "", ErrHandoffUnsure
}

func (c *Controller) handoffUndecided() bool {
	return c.machine != nil && c.machine.Role() != role.Active && c.machine.Following() == ""
}

// waitWhile releases mu while the condition holds, until the timeout or the end of ctx.
func (c *Controller) waitWhile(ctx context.Context, timeout time.Duration, condition func() bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for condition() && ctx.Err() == nil {
		changed := c.changed
		c.mu.Unlock()
		select {
		case <-changed:
		case <-time.After(time.Second): // Losing the last possible successor is not signalled.
		case <-ctx.Done():
		}
		c.mu.Lock()
	}
}

func (c *Controller) signalChange() {
	close(c.changed)
	c.changed = make(chan struct{})
}

// NotActiveError returns [role.ErrNotActive], with the address of the active node if it is known.
func (c *Controller) NotActiveError() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.notActiveError()
}

func (c *Controller) notActiveError() error {
	if c.machine != nil && c.machine.Following() != "" {
		return fmt.Errorf("%w; %s is", role.ErrNotActive, c.machine.Following())
	}
	return role.ErrNotActive
}

// NoSuccessorError matches [role.ErrNoSuccessor] and gives the reason.
type NoSuccessorError string

func (e NoSuccessorError) Error() string      { return string(e) }
func (NoSuccessorError) Is(target error) bool { return target == role.ErrNoSuccessor }

func (c *Controller) explainNoSuccessor(to string) string {
	switch {
	case !c.hasPeers():
		return "no other node can take over: this one has no peers"
	case to == c.config.Advertise:
		return to + " is this node, and active already"
	case slices.Contains(c.config.Peers, to):
		return to + " cannot take over: it " + c.obstacle(to)
	case to != "":
		return fmt.Sprintf("%s cannot take over: it is not among the peers, which are %s", to, strings.Join(c.config.Peers, " "))
	}
	var obstacles []string
	for _, addr := range c.otherPeers() {
		obstacles = append(obstacles, addr+" "+c.obstacle(addr))
	}
	return "no other node can take over: " + strings.Join(obstacles, "; ")
}

// obstacle says why a peer cannot take over.
func (c *Controller) obstacle(addr string) string {
	switch l, err := c.links[addr], c.dialErrors[addr]; {
	case l == nil && err != nil:
		return fmt.Sprintf("is unreachable (%v)", err)
	case l == nil:
		return "is unreachable"
	case l.withheld.Join != nil:
		return withheldReason
	case !l.InSync():
		return "is still catching up"
	}
	return "is stopping"
}
