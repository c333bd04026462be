package health

import (
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
)

// usualBlock is how long a handoff, a failover or a merge may keep requests waiting.
const usualBlock = adminapi.Seconds(10 * time.Second)

var blockTexts = map[string]string{
	adminapi.BlockedByRoleChange: "it is taking over, handing off or verifying its role",
	adminapi.BlockedByMerge:      "it waits for the locks of a node that was active during a partition",
	adminapi.BlockedByStop:       "it is stopping",
	adminapi.BlockedWithoutRole:  "it may not grant locks, and follows no node that does",
}

func (j *judge) isBlockedByAudit() bool {
	return j.Blocked != nil && j.Blocked.Cause == adminapi.BlockedByAudit
}

// isBlocked reports whether this node serves no requests, other than for an ordinary moment.
func (j *judge) isBlocked() bool {
	return j.isBlockedByAudit() || (j.Blocked != nil && j.Blocked.Lasted > usualBlock)
}

func (j *judge) audit() {
	const cannotWrite = "This node cannot write its audit trail, so "
	switch {
	case j.isBlockedByAudit():
		j.report(auditStalled, cannotWrite+"it grants, renews and releases no locks.", j.AuditError)
	case j.AuditError != "":
		j.report(auditFails, cannotWrite+"it can grant locks only until the trail's buffer is full.", j.AuditError)
	}
}

// blocked makes sure that a node that serves no requests has a critical problem, whatever the cause. It
// runs after service, which knows a better remedy for some.
func (j *judge) blocked() {
	lacksActive := len(j.found[noMajority]) > 0 || len(j.found[noActiveNode]) > 0
	waitsInDoubt := j.Doubt != nil && j.Doubt.Wait > 0
	explained := lacksActive || waitsInDoubt || j.Journal.Stalled || j.isBlockedByAudit()
	if j.isBlocked() && !explained {
		j.report(notServing, "This node has served no requests for "+adminapi.DurationText(j.Blocked.Lasted)+".", blockTexts[j.Blocked.Cause])
	}
}
