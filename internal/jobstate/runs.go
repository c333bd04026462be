package jobstate

import (
	"cmp"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// Runs is what a node knows about a job's runs. Its JSON is stored, and sent to peers. It is terse, because
// many jobs must fit into a heartbeat. Times are Unix milliseconds. Tokens give the order, because clocks differ.
type Runs struct {
	// Grant is the last grant, or zero.
	Grant
	// Since is when the first node began to monitor the key.
	Since int64 `json:"S"`
	// End is the run that gives the job its state, and Success the end of the last one that succeeded.
	End     End   `json:"E,omitzero"`
	Success int64 `json:"K,omitempty"`

	// The other fields serve rule 2, and versions up to 0.7 drop them. A node cannot simply forget a grant that
	// was no run, because its journal and its peers would bring it back.

	// Unstarted is the greatest token whose holder has said that it had not started.
	Unstarted uint64 `json:"U,omitempty"`
	// Started is the last grant that is known to be a run, with the time of its start.
	Started Grant `json:"W,omitzero"`
	// Previous is the grant before the last. A crash or an earlier release may have left it out of Started.
	Previous Grant `json:"P,omitzero"`
}

// Grant is a grant of a job's key.
type Grant struct {
	Token uint64 `json:"T"`
	Time  int64  `json:"G"`
}

// End says when and how the job under a token ended.
type End struct {
	Token   uint64       `json:"T"`
	Time    int64        `json:"G"`
	Outcome wire.Outcome `json:"O"`
	// Releases is the evidence that a detached job normally releases its key. Each release adds one, up to
	// maxReleases, and each expiry takes one. So a job that is killed twice stays failing, and one release
	// cannot leave a job failing for ever that lets its leases expire. Versions up to 0.6 drop it.
	Releases int `json:"R,omitempty"`
}

const maxReleases = 10

// OutcomeExpired is the outcome of a run whose lease expired. No client sends it. Earlier releases read
// it as a failure without an exit code.
const OutcomeExpired = wire.OutcomeFailed + 1

// Result returns "ok", "failed", "expired", or "" if the outcome is unknown.
func (e End) Result() string {
	if e.Outcome == OutcomeExpired {
		return "expired"
	}
	return e.Outcome.Result()
}

// overrules reports whether e is the job's own report, and other is an end of the same run without one.
func (e End) overrules(other End) bool {
	return e.Token == other.Token && isReported(e.Outcome) && !isReported(other.Outcome)
}

func isReported(outcome wire.Outcome) bool { return outcome != 0 && outcome != OutcomeExpired }

// IsFailing reports whether rule 4 or 5 applies.
func (r *Runs) IsFailing() bool { return r.End.Outcome.Failed() }

// LastRun returns the last grant that started a run, or zero.
func (r *Runs) LastRun() Grant {
	if r.Token <= r.Unstarted {
		return r.Started
	}
	return r.Grant
}

// NoteGrant applies rule 1. It ignores a grant that it knows.
func (r *Runs) NoteGrant(g Grant) {
	if g.Token != r.Token && g.Token != r.Previous.Token {
		r.mergeGrant(g)
	}
}

// NoteUnstarted applies rule 2 to a grant that has been noted.
//
// The grant before it was a run if its hold has ended without saying otherwise. A shared hold may not have
// ended yet, and then counts once it declares the job or ends.
func (r *Runs) NoteUnstarted(token uint64, shared bool) {
	hasEnded := !shared || r.Previous.Token == r.End.Token
	if hasEnded && r.Unstarted < r.Previous.Token && r.Previous.Token < token {
		r.NoteStart(r.Previous)
	}
	r.Unstarted = max(r.Unstarted, token)
}

// NoteStart notes that a holder works.
func (r *Runs) NoteStart(run Grant) {
	if run.Token > r.Started.Token {
		r.Started = run
	}
}

// NoteEnd applies rules 4 to 8 to the end of a hold. The outcome is 0 if it is unknown.
func (r *Runs) NoteEnd(hold Grant, at int64, outcome wire.Outcome, detached bool) {
	r.NoteGrant(hold) // A table remembers only its last grant, which may be a skip.
	if hold.Token == r.Token {
		hold = r.Grant // The age of a hold leaves out the outages of its node.
	}

	isRun := isReported(outcome) || hold.Token != r.Unstarted || hold.Token == r.Started.Token
	if isRun {
		r.NoteStart(hold)
	}

	releases := r.End.Releases
	switch {
	case !detached, hold.Token == r.End.Token:
	case outcome != OutcomeExpired:
		releases = min(releases+1, maxReleases)
	case releases > 0:
		releases--
	default:
		outcome = 0
	}

	if outcome == 0 && (!isRun || hold.Token == r.End.Token || r.End.Result() == "failed") {
		return
	}
	r.End = laterEnd(r.End, End{hold.Token, at, outcome, releases})
	if outcome == wire.OutcomeOK {
		r.Success = max(r.Success, at)
	}
}

// Merge adds what another node knows. Nodes get the same result in any order.
func (r *Runs) Merge(other Runs) {
	r.mergeGrant(other.Grant)
	r.mergeGrant(other.Previous)
	r.Since = min(r.Since, other.Since)
	r.End = laterEnd(r.End, other.End)
	r.Success = max(r.Success, other.Success)
	r.Unstarted = max(r.Unstarted, other.Unstarted)
	r.Started = laterGrant(r.Started, other.Started)
}

func (r *Runs) mergeGrant(g Grant) {
	switch {
	case g.Token > r.Token:
		r.Previous = r.Grant
	case g.Token < r.Token:
		r.Previous = laterGrant(r.Previous, g)
	}
	r.Grant = laterGrant(r.Grant, g)
}

// laterGrant prefers the earlier of two times for one grant, because a standby that catches up sees it late.
func laterGrant(a, b Grant) Grant {
	if cmp.Or(cmp.Compare(a.Token, b.Token), cmp.Compare(b.Time, a.Time)) > 0 {
		return a
	}
	return b
}

// laterEnd returns the end that counts by rules 7 and 8.
func laterEnd(a, b End) End {
	switch {
	case a.overrules(b):
		return a
	case b.overrules(a):
		return b
	}

	order := cmp.Or(cmp.Compare(a.Token, b.Token), cmp.Compare(b.Time, a.Time), cmp.Compare(b.Outcome, a.Outcome), cmp.Compare(a.Releases, b.Releases))
	if order > 0 {
		return a
	}
	return b
}
