package load

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// handleReply matches a reply to its request. Expected replies are recognized by their op and key,
// without parsing. Any other reply is parsed in full.
func (l *Conn) handleReply(line []byte, p Script) error {
	s, middle := l.slotOf(line)
	if s == nil {
		return l.handleRefusal(line)
	}
	if !l.accept(s, middle) {
		return fmt.Errorf("unexpected reply %q to %c for key %q (last token %q)",
			line, s.awaits, s.key, s.Token())
	}
	l.latency.Add(l.now - s.sent)
	l.markAnswered(s)
	return p.Next(l, s)
}

func (l *Conn) markAnswered(s *Slot) {
	s.awaits, s.answered = noOp, s.awaits
	l.waiting--
}

// slotOf returns the slot that awaits this reply, or nil, and the text between op and key.
func (l *Conn) slotOf(line []byte) (s *Slot, middle []byte) {
	end := len(line) - len(l.slots[0].key) - 1
	if end <= len("A ") || line[1] != ' ' || line[end] != ' ' {
		return nil, nil
	}
	s = l.slotAwaiting(wire.Op(line[0]), line[end+1:])
	return s, line[len("A "):end]
}

// slotAwaiting returns the slot that has op in flight for key, or nil.
func (l *Conn) slotAwaiting(op wire.Op, key []byte) *Slot {
	if op == noOp || len(key) != len(l.slots[0].key) {
		return nil
	}
	i := slotOfKey(key)
	if i < 0 || i >= len(l.slots) {
		return nil
	}
	s := &l.slots[i]
	if s.awaits != op || !bytes.Equal(key, s.key) {
		return nil
	}
	return s
}

// accept reports whether the reply has a valid token. A release must echo its token. A grant must
// have a greater token than all earlier grants on this connection. That holds because tokens grow
// across keys, and only the connection's own requests make the server decide for two of its slots
// at once.
func (l *Conn) accept(s *Slot, middle []byte) bool {
	if s.awaits == wire.OpRelease {
		return bytes.Equal(middle, s.Token())
	}
	if l.readGrant != nil {
		granted, ok := l.readGrant(middle)
		s.SetToken(granted)
		return ok
	}
	if !isToken(middle) || !l.last.isBelow(middle) {
		return false
	}
	l.last.set(middle)
	s.SetToken(middle)
	return true
}

// handleRefusal handles errors and redirects. It returns an error if the connection is no longer
// usable.
func (l *Conn) handleRefusal(line []byte) error {
	var r wire.Reply
	if err := wire.ParseReply(line, &r); err != nil {
		return fmt.Errorf("reading the reply %q: %w", line, err)
	}
	switch {
	case r.Kind == wire.KindError && r.Op == 0:
		return fmt.Errorf("the server could not parse a request: %q", line)
	case r.Kind == wire.KindMoved && r.Op == 0 && string(r.Addr) == "-":
		l.refuse(errors.New("the connection reached the server's max_connection_age during the run"))
		return nil
	case r.Kind == wire.KindMoved && r.Op == 0:
		l.refuse(fmt.Errorf("the active node changed in the middle of the run: %w", &MovedError{Addr: string(r.Addr)}))
		return nil
	case r.Kind != wire.KindError && r.Kind != wire.KindMoved:
		return fmt.Errorf("reply %q matches no request", line)
	}
	s := l.slotAwaiting(r.Op, r.Key)
	if s == nil {
		return fmt.Errorf("rejection %q matches no request", line)
	}
	l.markAnswered(s)
	l.refuse(refusal(&r))
	return nil
}

func (l *Conn) refuse(err error) {
	if l.refused == nil {
		l.refused = err
	}
}
