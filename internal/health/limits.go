package health

import (
	"cmp"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
)

const (
	// nearPart is the part of a limit from which its use is a problem.
	nearPart = 0.8
	// stillRejects is how long after its last rejection a limit counts as reached.
	stillRejects = 5 * time.Minute
)

func (j *judge) limits() {
	for _, l := range j.LimitsReached {
		kind := limitReached
		// A key or a lease that is too long is one client's mistake, and says nothing about the node.
		if j.now.Sub(l.Last) > stillRejects || l.Limit == "max_key_bytes" || l.Limit == "max_lease" {
			kind = requestsRejected
		}
		detail := fmt.Sprintf("%d rejected, the last at %s", l.Refused, timeText(l.Last))
		j.report(kind, "A limit was reached: "+l.Limit+".", detail).Advice = l.Advice
		if kind == limitReached && l.Limit == "max_connections" && j.admitsNoClient() {
			j.report(connectionsFull, "All connections of this node are in use, so new clients get no locks.", crowdText(j.Crowd))
		}
	}

	l := &j.Limits
	j.usage("key", max(j.Holders, j.Held), l.Keys, l.KeysLimitedBy, "")
	j.usage("waiter", j.Waiting, l.MaxWaiters, "max_waiters", "")
	j.usage("connection", j.Connections, l.MaxConnections, "max_connections", crowdText(j.Crowd))
}

// admitsNoClient reports whether the node is at its limit, and knows no connection that a new one could replace.
func (j *judge) admitsNoClient() bool {
	canReplace := j.Crowd != nil && j.Crowd.WithoutRight > 0
	return j.Limits.MaxConnections > 0 && j.Connections >= j.Limits.MaxConnections && !canReplace
}

func (j *judge) usage(unit string, used, limit int, source, users string) {
	if limit > 0 && float64(used) >= nearPart*float64(limit) {
		j.report(nearLimit, "This node is near its limit on "+unit+"s.", fmt.Sprintf("%d of %s in use (%s)", used, count(limit, unit), source), users)
	}
}

// crowdText says which clients use the connections. c may be nil.
func crowdText(c *adminapi.ConnectionSummary) string {
	if c == nil {
		return ""
	}

	text := fmt.Sprintf("%d not yet authorized", c.WithoutRight)
	if c.BusiestNetwork != "" {
		text += fmt.Sprintf(", %d from %s", c.FromNetwork, c.BusiestNetwork)
	}
	if c.BusiestIdentity != "" {
		text += fmt.Sprintf(", %d by %s", c.OfIdentity, c.BusiestIdentity)
	}
	return text
}

func (j *judge) clientLimits() {
	if j.Role == "standby" {
		return // Only the active node's limits apply.
	}
	for _, u := range j.NearLimits {
		j.report(clientNearLimit, "An identity is near a limit: "+cmp.Or(u.Identity, "anonymous clients")+".",
			allowanceText(&u.Keys, "key"), allowanceText(&u.Waiters, "waiter"), allowanceText(&u.Connections, "connection"))
	}
}

// allowanceText returns "" unless the allowance is nearly used up.
func allowanceText(a *adminapi.Allowance, unit string) string {
	if !a.Near {
		return ""
	}

	bound := a.Bound
	if bound == adminapi.BoundShare {
		bound = "fair share"
	}
	if a.Refused > 0 {
		bound += fmt.Sprintf("; %d rejected", a.Refused)
	}
	return fmt.Sprintf("%d of %s (%s)", a.Used, count(a.Limit, unit), bound)
}
