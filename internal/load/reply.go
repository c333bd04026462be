package load

import (
	"bytes"
	"fmt"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// handleReply matches a reply to its request. Expected replies are recognized by their op and key,
// without parsing. Any other reply is parsed in full.
func (c *Conn) handleReply(line []byte, script Script) error {
	s, middle := c.slotOf(line)
	if s == nil {
		return c.handleRefusal(line)
	}
	if !c.accept(s, middle) {
		return fmt.Errorf("unexpected reply %q to %c for key %q (last token %q)",
			line, s.awaits, s.key, s.Token())
	}
	c.latency.Add(c.now - s.sent)
	c.markAnswered(s)
	return script.Next(c, s)
}

func (c *Conn) markAnswered(s *Slot) {
	s.awaits, s.answered = noOp, s.awaits
	c.waiting--
}

// slotOf returns the slot that awaits this reply, or nil, and the text between op and key.
func (c *Conn) slotOf(line []byte) (s *Slot, middle []byte) {
	end := len(line) - len(c.slots[0].key) - 1
	if end <= len("A ") || line[1] != ' ' || line[end] != ' ' {
		return nil, nil
	}
	s = c.slotAwaiting(wire.Op(line[0]), line[end+1:])
	return s, line[len("A "):end]
}

// slotAwaiting returns the slot that has op in flight for key, or nil.
func (c *Conn) slotAwaiting(op wire.Op, key []byte) *Slot {
	if op == noOp || len(key) != len(c.slots[0].key) {
		return nil
	}
	i := slotOfKey(key)
	if i < 0 || i >= len(c.slots) {
		return nil
	}
	s := &c.slots[i]
	if s.awaits != op || !bytes.Equal(key, s.key) {
		return nil
	}
	return s
}

// accept reports whether the reply has a valid token. A release must echo its token. A grant must
// have a greater token than all earlier grants on this connection. That holds because tokens grow
// across keys, and only the connection's own requests make the server decide for two of its slots
// at once.
func (c *Conn) accept(s *Slot, middle []byte) bool {
	if s.awaits == wire.OpRelease {
		return bytes.Equal(middle, s.Token())
	}
	if c.readGrant != nil {
		granted, ok := c.readGrant(middle)
		s.SetToken(granted)
		return ok
	}
	if !isToken(middle) || !c.last.isBelow(middle) {
		return false
	}
	c.last.set(middle)
	s.SetToken(middle)
	return true
}

// handleRefusal handles errors and redirects. It returns an error if the connection is no longer
// usable.
func (c *Conn) handleRefusal(line []byte) error {
	var r wire.Reply
	if err := wire.ParseReply(line, &r); err != nil {
		return fmt.Errorf("reading the reply %q: %w", line, err)
	}
	switch {
	case r.Kind == wire.KindError && r.Op == 0:
		return fmt.Errorf("%w: %q", errMalformed, line)
	case r.Kind == wire.KindMoved && r.Op == 0 && string(r.Addr) == "-":
		c.refuse(errConnAge)
		return nil
	case r.Kind == wire.KindMoved && r.Op == 0:
		c.refuse(fmt.Errorf("the active node changed in the middle of the run: %w", &MovedError{Addr: string(r.Addr)}))
		return nil
	case r.Kind != wire.KindError && r.Kind != wire.KindMoved:
		return fmt.Errorf("reply %q matches no request", line)
	}
	s := c.slotAwaiting(r.Op, r.Key)
	if s == nil {
		return fmt.Errorf("rejection %q matches no request", line)
	}
	c.markAnswered(s)
	c.refuse(refusal(&r))
	return nil
}

func (c *Conn) refuse(err error) {
	if c.refused == nil {
		c.refused = err
	}
}
