package operator

import (
	"fmt"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
)

// modesText returns a line break and the modes in force. Earlier releases do not report them.
func modesText(s *adminapi.Status) string {
	if s.Journal.Mode == "" {
		return ""
	}
	text := "journal " + s.Journal.Mode
	if len(s.Peers) > 0 {
		text += ", replication " + s.Replication
	}
	if q := s.Quorum; q != nil && hasJoined(q) {
		text += fmt.Sprintf(": %d of %d voters reachable, %d needed", q.Reachable, q.Voters, q.Needed)
	}
	return "\n" + printable(text)
}

// hasJoined reports whether the node has the quorum's log. Until then it knows no voters.
func hasJoined(q *adminapi.Quorum) bool { return q.Voters > 0 }

// durabilityWarnings lists the problems of the storage, the journal and the replication mode.
func (s *screen) durabilityWarnings(state *adminapi.Status) string {
	return s.warn(doubtWarning(state, s.program)) + s.warn(quorumWarning(state.Quorum, s.program)) + s.warn(switchWarning(state)) +
		s.warn(journalWarning(state)) + s.warn(storageWarning(state))
}

func doubtWarning(s *adminapi.Status, program string) string {
	d := s.Doubt
	if d == nil {
		return ""
	}
	if s.Quorum != nil && d.Wait > 0 {
		return "this node has lost its log, and does not vote until a majority has given it the locks (" + d.Cause + ")"
	}
	effect := "their keys can be granted again"
	if d.Wait > 0 {
		effect = "this node grants nothing for another " + waitText(d)
	}
	return fmt.Sprintf("locks may have been lost at %s: %s (%s); see '%s recover'", d.Since.Local().Format(time.DateTime+" MST"), effect, d.Cause, program)
}

func waitText(d *adminapi.Doubt) string {
	return (time.Duration(d.Wait) + time.Second - 1).Truncate(time.Second).String()
}

func quorumWarning(q *adminapi.Quorum, program string) string {
	if q == nil {
		return ""
	}
	if q.Majority || !hasJoined(q) {
		return q.Error
	}
	advice := "bring the other voters back, or see '" + program + " recover --help' if they are gone for good"
	if q.Error == "" {
		return advice
	}
	return q.Error + "; " + advice
}

func switchWarning(s *adminapi.Status) string {
	if s.Switching == "" {
		return ""
	}
	return "replication is still " + s.Replication + ": " + s.Switching
}

func journalWarning(s *adminapi.Status) string {
	switch {
	case s.Journal.Error == "":
		return ""
	case s.Quorum == nil && s.Journal.Stalled:
		return "cannot write the journal: this node grants no locks (" + s.Journal.Error + ")"
	case s.Quorum != nil:
		return "cannot write the journal: this node cannot store changes for the majority (" + s.Journal.Error + ")"
	}
	return "cannot write the journal: a crash would lose this node's locks (" + s.Journal.Error + ")"
}

func storageWarning(s *adminapi.Status) string {
	if s.StorageError == "" {
		return ""
	}

	effect := "only the journal keeps the locks"
	switch j := &s.Journal; {
	case j.Mode == "" || j.Stalled:
		effect = "locks are lost"
	case j.Mode == "off" || j.Error != "":
		effect = "the locks depend on the journal's reserved space"
	}
	return "cannot write the data directory: " + effect + " if this node is the last to stop (" + s.StorageError + ")"
}
