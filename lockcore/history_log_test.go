package lockcore

import (
	"fmt"
	"strings"
)

func (h *history) logf(format string, args ...any) {
	if h.log != nil {
		h.log("%4d %s", h.now, fmt.Sprintf(format, args...))
	}
}

func (h *history) logEffects(effects []Effect) {
	if h.log == nil {
		return
	}
	for i := range effects {
		h.log("       %s", formatEffect(&effects[i]))
	}
}

func formatEffects(effects []Effect) string {
	lines := make([]string, 0, len(effects))
	for i := range effects {
		lines = append(lines, formatEffect(&effects[i]))
	}
	return strings.Join(lines, "\n     ")
}

var kindNames = map[Kind]string{
	Granted: "granted", Regranted: "regranted", Queued: "queued", TimedOut: "timed out", Withdrawn: "withdrawn",
	Abandoned: "abandoned", Released: "released", Expired: "expired", Kept: "kept", Cancelled: "cancelled",
	Queried: "queried", Refused: "refused", Redirected: "redirected", Conflicted: "conflicted",
	Identified: "identified", Evicted: "evicted",
}

// formatEffect prints every field of an effect, for debugging.
func formatEffect(e *Effect) string {
	conn, owner := "-", "-"
	if l, ok := e.Conn.(*testConn); ok {
		conn = l.name
	}
	if e.Owner != nil {
		owner = e.Owner.Addr
	}
	return fmt.Sprintf("%s %s conn=%s owner=%s tag=%d acquire=%d token=%d lease=%d wait=%d waiters=%d refusal=%d op=%d echo=%t age=%d term=%d waited=%t limit=%d holders=%d lost=%s",
		kindNames[e.Kind], e.Key, conn, owner, e.Tag, e.Acquire, e.Token, e.Lease, e.Wait, e.Waiters, e.Refusal, e.Op, e.Echo, e.Age,
		e.Term, e.Waited, e.Limit, e.Holders, heldText(e.Lost))
}

func heldText(h *Held) string {
	if h == nil {
		return "-"
	}
	return fmt.Sprintf("%s of %s tag %d token %d lease %d left %d limit %d", h.Key, h.Owner.Addr, h.Tag, h.Token, h.Lease, h.Left, h.Limit)
}
