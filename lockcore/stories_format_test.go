package lockcore

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// formatDuration omits trailing zero units.
func formatDuration(d time.Duration) string {
	if d == Forever {
		return "forever"
	}
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// ordinal writes a token as its number among all granted.
func (s *story) ordinal(token uint64) string {
	if at := slices.Index(s.seen, token); at >= 0 {
		return fmt.Sprintf("#%d", at+1)
	}
	return "#?"
}

func (s *story) sentences(effects []Effect) (out []string) {
	for i := range effects {
		out = append(out, s.sentence(&effects[i]))
	}
	return out
}

// sentence describes an effect. A reply starts with its connection and an arrow.
func (s *story) sentence(e *Effect) string {
	if e.Kind == Granted && !e.Echo {
		s.seen = append(s.seen, e.Token)
	}
	if l, ok := e.Conn.(*testConn); ok {
		out := l.name + " <- " + tagged(e.Tag) + s.answer(e)
		if e.Echo {
			out += " (the same answer)"
		}
		return out
	}
	return s.fact(e)
}

func tagged(tag uint64) string {
	if tag == 0 {
		return ""
	}
	return fmt.Sprintf("[%d] ", tag)
}

var refusalWords = map[Refusal]string{
	NotHeld: "not held", Taken: "another token holds it",
	TooManyKeys: "too many keys", TooManyWaiters: "too many waiters", Denied: "denied", Revoked: "certificate revoked",
	OtherLimit: "first sent with another limit",
}

func (s *story) answer(e *Effect) string {
	switch e.Kind {
	case Granted:
		return fmt.Sprintf("granted %s token %s lease %s", e.Key, s.ordinal(e.Token), formatDuration(e.Lease))
	case Regranted:
		return fmt.Sprintf("still granted %s token %s lease left %s", e.Key, s.ordinal(e.Token), formatDuration(e.Lease))
	case TimedOut:
		return fmt.Sprintf("timed out %s", e.Key)
	case Released:
		return fmt.Sprintf("released %s token %s", e.Key, s.ordinal(e.Token))
	case Kept:
		return fmt.Sprintf("renewed %s token %s lease %s", e.Key, s.ordinal(e.Token), formatDuration(e.Lease))
	case Cancelled:
		return fmt.Sprintf("cancelled %s acquire %d", e.Key, e.Acquire)
	case Queried:
		return s.queried(e)
	case Identified:
		return fmt.Sprintf("%s is held by %s for %s, holders: %d", e.Key, ownerName(e.Owner), formatDuration(e.Age), e.Holders)
	case Refused:
		return fmt.Sprintf("refused %s: %s", e.Key, refusalWords[e.Refusal])
	default:
		return formatEffect(e)
	}
}

func (s *story) queried(e *Effect) string {
	if e.Token == 0 {
		return fmt.Sprintf("%s is free, %d waiting", e.Key, e.Waiters)
	}
	return fmt.Sprintf("%s is held by token %s lease left %s, %d waiting", e.Key, s.ordinal(e.Token), formatDuration(e.Lease), e.Waiters)
}

// fact describes an effect that has no reply.
func (s *story) fact(e *Effect) string {
	whose := fmt.Sprintf("%s %s", ownerName(e.Owner), tagged(e.Acquire))
	switch e.Kind {
	case Queued:
		return whose + fmt.Sprintf("waits for %s lease %s wait %s", e.Key, formatDuration(e.Lease), formatDuration(e.Wait))
	case TimedOut:
		return whose + fmt.Sprintf("leaves the queue of %s: timed out while disconnected", e.Key)
	case Withdrawn:
		return whose + fmt.Sprintf("leaves the queue of %s: cancelled", e.Key)
	case Abandoned:
		return whose + fmt.Sprintf("leaves the queue of %s: abandoned", e.Key)
	case Released:
		return whose + fmt.Sprintf("loses %s: token %s released", e.Key, s.ordinal(e.Token))
	case Expired:
		return whose + fmt.Sprintf("loses %s: token %s expired, connected waiters: %d", e.Key, s.ordinal(e.Token), e.Waiters)
	default:
		return formatEffect(e)
	}
}

func ownerName(owner *Owner) string {
	if owner.Client == "" {
		return owner.Addr
	}
	return owner.Client
}

func (s *story) heldLine(h *Held) string {
	return fmt.Sprintf("%s %sholds %s token %s lease %s, %s of it left, held for %s",
		ownerName(h.Owner), tagged(h.Tag), h.Key, s.ordinal(h.Token), formatDuration(h.Lease), formatDuration(h.Left), formatDuration(h.Age))
}

func (s *story) waitingLine(w *Waiting) string {
	state := ""
	if w.Away {
		state = ", disconnected"
	}
	if !w.Survives() {
		state += ", not resendable: dropped"
	}
	return fmt.Sprintf("%s %swaits for %s lease %s, wait left %s, waited for %s%s",
		ownerName(w.Owner), tagged(w.Tag), w.Key, formatDuration(w.Lease), formatDuration(w.Left), formatDuration(w.Age), state)
}
