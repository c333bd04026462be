package audit

import (
	"slices"
	"strconv"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/events"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// The events of the audit trail. Programs match these names, so they never change.
const (
	eventBegan       = "began"
	eventEnded       = "ended"
	eventInterrupted = "interrupted"
	eventGranted     = "granted"
	eventTakenOver   = "taken-over"
	eventRenewed     = "renewed"
	eventReleased    = "released"
	eventCancelled   = "cancelled"
	eventTimedOut    = "timed-out"
	eventExpired     = "expired"
	eventForced      = "forced"
	eventRemoved     = "waiter-removed"
	eventConflict    = "conflict"
	eventDenied      = "denied"
	eventHandoff     = "handoff"
	eventRefused     = "operator-refused"
	eventRules       = "rules"
)

// line is one record of the trail.
type line struct {
	number uint64
	event  string
	time   time.Time
	key    string
	token  uint64
	// owner is the holder or the denied client, if the line is about a key.
	aboutKey bool
	owner    lockcore.Owner
	// times are the fields that nearly every line has. In extra they would cost an allocation.
	times [2]namedTime
	extra []zap.Field
}

// namedTime is a field with a duration. It is left out if it has no name.
type namedTime struct {
	name  string
	value time.Duration
}

func (l *line) appendFields(fields []zap.Field) []zap.Field {
	number, token := l.formatNumbers()
	fields = append(fields, zap.String("event", l.event), zap.String("number", number))
	if l.aboutKey {
		fields = append(fields, zap.String("key", l.key))
		if l.token != 0 {
			fields = append(fields, zap.String("token", token))
		}
		fields = append(fields, zap.String("identity", l.owner.Identity), zap.String("client", l.owner.Client),
			logline.ClientName(l.owner.Client), zap.String("client_addr", l.owner.Addr))
		if l.owner.Note != "" {
			fields = append(fields, zap.String("note", l.owner.Note))
		}
	}
	for _, t := range l.times {
		if t.name != "" {
			fields = append(fields, zap.Duration(t.name, t.value))
		}
	}
	return append(fields, l.extra...)
}

// formatNumbers is like [wire.FormatToken] for the line's number and token, but allocates only once.
func (l *line) formatNumbers() (number, token string) {
	const maxDigits = 20
	digits := strconv.AppendUint(make([]byte, 0, 2*maxDigits), l.number, 10)
	both := string(strconv.AppendUint(digits, l.token, 10))
	return both[:len(digits)], both[len(digits):]
}

// Observe implements [shards.Observer].
func (t *Trail) Observe(_ int, effects []lockcore.Effect, cause shards.Cause) {
	for i := range effects {
		e := &effects[i]
		l := line{aboutKey: true, token: e.Token}
		l.describe(e, effects[i:], cause)
		if l.event == "" || e.Echo {
			continue
		}

		l.key = string(e.Key)
		l.owner = *e.Owner
		l.extra = appendKind(l.extra, e.Limit)
		if e.Take > 0 {
			l.extra = append(l.extra, zap.Uint8("take", e.Take))
		}
		t.add(l)
	}
}

// appendKind adds no field for an exclusive lock.
func appendKind(fields []zap.Field, limit lockcore.Limit) []zap.Field {
	kind, holders := shards.KindOf(limit)
	if limit.Shared() {
		fields = append(fields, zap.String("kind", kind))
	}
	if holders > 0 {
		fields = append(fields, zap.Uint32("max_holders", holders))
	}
	return fields
}

// describe sets the event for an effect, and its fields. It sets none if the trail does not record it.
func (l *line) describe(e *lockcore.Effect, following []lockcore.Effect, cause shards.Cause) {
	switch {
	case e.Kind == lockcore.Granted:
		l.event = eventGranted
		if e.Token == cause.MergedToken {
			l.event = eventTakenOver
		}
		l.times = [2]namedTime{{"waited", e.Age}, {"lease", e.Lease}}
	case e.Kind == lockcore.TimedOut && e.Waited:
		l.event = eventTimedOut
		l.times[0] = namedTime{"waited", e.Age}
	case e.Kind == lockcore.Expired && e.Planned:
		l.event = eventReleased
		l.extra = []zap.Field{zap.Duration("held", e.Age), zap.Bool("delayed", true)}
	case e.Kind == lockcore.Expired:
		l.event = eventExpired
		l.extra = append(shards.ByFields(e.By()), zap.Duration("held", e.Age), zap.Int("waiters", e.Waiters))
	case e.Kind == lockcore.Kept && e.By() != nil:
		l.event = eventRenewed
		l.extra = append(shards.ByFields(e.By()), zap.Duration("lease", e.Lease), zap.Duration("before", e.Wait))
	case e.Kind == lockcore.Released:
		l.event, l.extra = describeRelease(e, following, cause)
		l.times[0] = namedTime{"held", e.Age}
	}
}

// describeRelease says how a lock ended, and who ended it if that was not its holder.
func describeRelease(e *lockcore.Effect, following []lockcore.Effect, cause shards.Cause) (event string, extra []zap.Field) {
	switch {
	case cause.ForcedBy != nil:
		return eventForced, operatorFields(*cause.ForcedBy)
	case e.Conn == nil && slices.ContainsFunc(following, func(e lockcore.Effect) bool { return e.Kind == lockcore.Cancelled }):
		return eventCancelled, nil
	case e.Conn == nil:
		return eventReleased, []zap.Field{zap.Bool("at_another_node", true)}
	}
	by := e.Conn.(shards.Receiver).Owner()
	if by.Identity != e.Owner.Identity || by.Client != e.Owner.Client || by.Client == "" && by.Addr != e.Owner.Addr {
		extra = shards.ByFields(by)
	}
	return eventReleased, extra
}

func operatorFields(by shards.Operator, extra ...zap.Field) []zap.Field {
	return append([]zap.Field{zap.String("by_user", by.User), zap.String("operator", by.Operator), zap.String("by", by.Addr)}, extra...)
}

// RecordConflict records that a key had two holders.
func (t *Trail) RecordConflict(e events.Event) {
	t.add(line{event: eventConflict, aboutKey: true, key: e.Key, token: e.Token, owner: e.Owner, extra: []zap.Field{
		zap.String("lost_token", wire.FormatToken(e.LostToken)), zap.String("lost_identity", e.LostOwner.Identity),
		zap.String("lost_client", e.LostOwner.Client), logline.ClientNameAs("lost_client_name", e.LostOwner.Client),
		zap.String("lost_client_addr", e.LostOwner.Addr),
	}})
}

// RecordRemoval records that an operator has removed a waiter.
func (t *Trail) RecordRemoval(w *shards.Waiter, by shards.Operator) {
	t.add(line{
		event: eventRemoved, aboutKey: true, key: w.Wants.Key, owner: w.Owner,
		times: [2]namedTime{{"waited", w.Age}}, extra: appendKind(operatorFields(by, w.Fields()...), w.Limit),
	})
}

// RecordRefusal records that an operator's request was rejected.
func (t *Trail) RecordRefusal(by shards.Operator, request string, reason error) {
	t.add(line{event: eventRefused, extra: operatorFields(by, zap.String("request", request), zap.Error(reason))})
}

// RecordHandoff records an operator's handoff and its result.
func (t *Trail) RecordHandoff(by shards.Operator, wanted, to string, keep time.Duration, err error) {
	t.add(line{event: eventHandoff, extra: operatorFields(by,
		zap.String("wanted", wanted), zap.String("to", to), zap.Duration("for", keep.Round(time.Millisecond)), zap.Error(err))})
}
