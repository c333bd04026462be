package history

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// ending says how a client ended a hold. All fields but manual and givenBack go into the [Record].
type ending struct {
	// manual reports whether a person typed the release.
	manual bool
	// givenBack reports whether a detached job never got the key. See isGiveBack.
	givenBack bool

	outcome     wire.Outcome
	keptFor     time.Duration
	releasedBy  *lockcore.Owner
	interrupted bool
}

func (end ending) complete(r *Record) {
	r.Outcome, r.KeptFor = end.outcome, end.keptFor
	r.ReleasedBy, r.interrupted = end.releasedBy, end.interrupted
}

// released records a release if it ends a run, is manual, or ends a hold with a note. Another client's
// name alone is no reason, because a pipeline may acquire on one machine and release on another.
func (o *observer) released(e *lockcore.Effect, isRun bool, end ending) {
	if e.Conn != nil && (end.manual || hasNote(e)) {
		sender := e.Conn.(shards.Receiver).Owner()
		byOther := !isSameCaller(sender, e.Owner)
		if end.manual || byOther {
			end.releasedBy = new(sender.Named())
		}
		end.interrupted = end.manual && byOther
	}

	end.givenBack = isRun && isGiveBack(e)
	recorded := e.Token == o.lastRun || e.Token == o.lastReleased
	switch {
	case isRun, e.Final: // A final release ends a run that took longer than its at-least time.
		o.recordRun(e, end)
	case end.manual, hasNote(e) && !recorded:
		// The names of commands and HTTP callers, such as "sh" or "http", do not tell programs apart.
		// "caddylock run" reports an outcome, which a library does only for a run or a pool.
		isLibrary := end.outcome == 0 && !end.manual && !isDetached(e)
		if !end.outcome.Failed() {
			end.outcome = 0 // Only a run has the result "ok".
		}
		o.lastReleased = e.Token
		if r, level := o.newRecord(Released, e, isLibrary); r != nil {
			end.complete(r)
			o.history.keep(r, level)
		}
	}
}

// isGiveBack reports whether the release of a detached hold only undoes its acquire. The HTTP API does
// that with a cancel, when its caller has left. "caddylock acquire" does it under its own client ID, as
// when a second key is held, whereas the job's release comes from a new process.
func isGiveBack(e *lockcore.Effect) bool {
	if e.Conn == nil {
		return true
	}
	sender := e.Conn.(shards.Receiver).Owner()
	isHTTP := wire.IsIndependent(e.Owner.Client) // A DELETE can reuse the client ID of its acquire.
	return !isHTTP && sender.Client == e.Owner.Client
}

// caller is equal for the commands of one person or script, although each has its own client ID and port.
type caller struct{ identity, name, machine string }

// isSameCaller avoids parsing names if a client releases its own lock, which is the usual case.
func isSameCaller(a, b *lockcore.Owner) bool {
	isSameClient := a.Client == b.Client && a.Identity == b.Identity && a.Addr == b.Addr
	return isSameClient || callerOf(a) == callerOf(b)
}

func callerOf(o *lockcore.Owner) caller {
	if o == nil {
		return caller{}
	}
	return caller{o.Identity, wire.ClientName(o.Client), machineOf(o)}
}
