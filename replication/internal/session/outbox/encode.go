package outbox

import (
	"fmt"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// appendEffect encodes the reply to an effect that has a connection.
func appendEffect(dst []byte, e *lockcore.Effect) []byte {
	if e.Kind == lockcore.Granted || e.Kind == lockcore.Regranted {
		return wire.AppendGranted(dst, e.Tag, e.Token, e.Key)
	}
	r := wire.Reply{Tag: e.Tag, Token: e.Token, Key: e.Key}
	switch e.Kind {
	case lockcore.TimedOut:
		r.Kind = wire.KindTimeout
	case lockcore.Offered:
		r.Kind = wire.KindOffered
	case lockcore.Released:
		r.Kind = wire.KindReleased
	case lockcore.Kept:
		r.Kind = wire.KindKept
	case lockcore.Cancelled:
		r.Kind, r.Target = wire.KindCancelled, e.Acquire
	case lockcore.Queried:
		r.Kind, r.Left, r.Waiters = wire.KindQueried, e.Lease, e.Waiters
	case lockcore.Refused:
		r.Kind, r.Op, r.Code = wire.KindError, ops[e.Op], codes[e.Refusal]
	default:
		panic(fmt.Sprintf("outbox: no reply for an effect of kind %v", e.Kind))
	}
	return wire.AppendReply(dst, &r)
}

// CodeOf returns the protocol's error code for a table's refusal.
func CodeOf(r lockcore.Refusal) wire.Code { return codes[r] }

var (
	codes = map[lockcore.Refusal]wire.Code{
		lockcore.NotHeld:        wire.CodeNotHeld,
		lockcore.Taken:          wire.CodeTaken,
		lockcore.TooManyKeys:    wire.CodeTooManyKeys,
		lockcore.TooManyWaiters: wire.CodeTooManyWaiters,
		lockcore.OwnKeys:        wire.CodeTooManyKeys,
		lockcore.OwnWaiters:     wire.CodeTooManyWaiters,
		lockcore.Denied:         wire.CodeDenied,
		lockcore.Revoked:        wire.CodeRevoked,
		lockcore.OtherLimit:     wire.CodeBadLimit,
		lockcore.OwnPlaces:      wire.CodeTooManyWaiters,
		lockcore.QueueFull:      wire.CodeQueueFull,
		lockcore.WrongLimit:     wire.CodeBadLimit,
		// Every client knows this code, and an election would campaign again after a new one.
		lockcore.Removed: wire.CodeDenied,
	}
	ops = map[lockcore.Op]wire.Op{
		lockcore.OpAcquire: wire.OpAcquire,
		lockcore.OpRelease: wire.OpRelease,
		lockcore.OpKeep:    wire.OpKeep,
	}
)
