package client_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// session is the server's side of a connection. All fields but link, sock and out are guarded by
// cluster.mu.
type session struct {
	node *node
	link *fakeLink
	sock net.Conn
	out  *outbox
	// client and number are set by H.
	client                   string
	number                   uint64
	gotRequest, helloRefused bool
	// dropped reports whether the session has ended or was given up. Its requests are then ignored.
	dropped bool
	// actions holds the action for the replies to each tag.
	actions map[uint64]action
	// gaveUp holds the numbers named by X on this connection.
	gaveUp       map[uint64]bool
	lastRequest  time.Time
	silenceTimer *time.Timer
}

// read handles lines until the connection ends.
func (s *session) read() {
	lines := bufio.NewReaderSize(s.sock, wire.MaxLine)
	for {
		line, err := lines.ReadSlice('\n')
		if err != nil {
			return
		}
		if !s.node.handle(s, strings.TrimSuffix(string(line), "\n")) {
			return
		}
	}
}

// send sends a raw line. cluster.mu must be held.
func (s *session) send(line string) {
	s.node.cluster.history.record(s, "<", line)
	s.out.add(line + "\n")
}

// formatReply encodes a reply without its LF.
func formatReply(r *wire.Reply) string {
	return strings.TrimSuffix(string(wire.AppendReply(nil, r)), "\n")
}

// reply sends a reply, subject to the action for its tag.
func (s *session) reply(r *wire.Reply) {
	if s.node.untagged {
		untagged := *r
		untagged.Tag = 0
		s.send(formatReply(&untagged))
		return
	}
	line := formatReply(r)
	act := s.actions[r.Tag]
	if r.Tag == 0 {
		act = action{}
	}
	s.node.cluster.history.answered(s, r)
	switch {
	case act.dropReply:
		s.node.cluster.history.record(s, "lost", line)
	case act.delay > 0:
		time.AfterFunc(act.delay, func() { s.lockAndSend(line) })
	default:
		s.send(line)
		if act.twice {
			s.send(line)
		}
	}
}

func (s *session) lockAndSend(line string) {
	s.node.cluster.mu.Lock()
	defer s.node.cluster.mu.Unlock()
	s.send(line)
}

// answer sends a reply with the tag and key of r.
func (s *session) answer(r *wire.Request, reply *wire.Reply) {
	reply.Tag, reply.Key = r.Tag, r.Key
	s.reply(reply)
}

func (s *session) refuse(r *wire.Request, code wire.Code) {
	s.answer(r, &wire.Reply{Kind: wire.KindError, Op: r.Op, Code: code, Target: r.Target})
}

func (s *session) grant(tag uint64, l *lock) {
	s.reply(&wire.Reply{Kind: wire.KindGranted, Tag: tag, Token: l.token, Key: []byte(l.key)})
}

func (s *session) timeOut(tag uint64, key string) {
	s.reply(&wire.Reply{Kind: wire.KindTimeout, Tag: tag, Key: []byte(key)})
}

// owns reports whether the token holds the lock, and refuses the request if not.
func (s *session) owns(l *lock, r *wire.Request) bool {
	switch {
	case l.token == 0:
		s.refuse(r, wire.CodeNotHeld)
	case l.token != r.Token:
		s.refuse(r, wire.CodeTaken)
	}
	return l.token != 0 && l.token == r.Token
}

// malformed sends a fatal error and returns false, which ends the connection.
func (s *session) malformed(text string) bool {
	s.send("E malformed " + text)
	return false
}

func (s *session) String() string {
	return fmt.Sprintf("%s %s/%d link %d", s.node.addr, s.client, s.number, s.link.index)
}

// outbox is an unbounded write queue, so adding a line never blocks.
type outbox struct {
	mu      sync.Mutex
	changed *sync.Cond
	text    []byte
	closed  bool
}

func newOutbox() *outbox {
	o := &outbox{}
	o.changed = sync.NewCond(&o.mu)
	return o
}

func (o *outbox) add(text string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text = append(o.text, text...)
	o.changed.Broadcast()
}

func (o *outbox) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
	o.changed.Broadcast()
}

// take waits for text. It returns nil once the outbox is closed and empty.
func (o *outbox) take() []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.text) == 0 && !o.closed {
		o.changed.Wait()
	}
	text := o.text
	o.text = nil
	return text
}

// write sends until the outbox is closed and empty, then ends the connection.
func (o *outbox) write(to io.WriteCloser) {
	for text := o.take(); text != nil; text = o.take() {
		if _, err := to.Write(text); err != nil {
			break
		}
	}
	_ = to.Close()
}
