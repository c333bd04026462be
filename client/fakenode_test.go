package client_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// node is a fake server. It is guarded by cluster.mu.
type node struct {
	cluster  *cluster
	addr     string
	sessions map[*session]bool
	clients  map[string]*clientState
	// table is the cluster's table, unless the node is split off.
	table *table
	// splitGeneration is the generation of a split-off node, or 0.
	splitGeneration uint64
	// tls enables TLS, and untagged omits the tags from replies. Set both before the first
	// connection.
	tls      *tls.Config
	untagged bool
	// onRequest, if set, is called without cluster.mu before each request is executed.
	onRequest hook
	// onHello, if set, returns the reply to H and whether the connection stays open.
	onHello func(s *session, r *wire.Request) (line string, staysOpen bool)
}

// clientState holds a client's greatest connection number and its open sessions at one node.
type clientState struct {
	greatest uint64
	open     map[uint64]*session
}

func (n *node) active() bool { return n.splitGeneration != 0 || n.cluster.active == n.addr }

func (n *node) generation() uint64 {
	if n.splitGeneration != 0 {
		return n.splitGeneration
	}
	return n.cluster.generation
}

// wrapTLS adds TLS if the node uses it.
func (n *node) wrapTLS(sock net.Conn) net.Conn {
	if n.tls == nil {
		return sock
	}
	return tls.Server(sock, n.tls)
}

// serve serves a connection until it ends.
func (n *node) serve(l *fakeLink) {
	s := &session{
		node: n, link: l, sock: n.wrapTLS(l.server), out: newOutbox(), lastRequest: time.Now(),
		actions: make(map[uint64]action), gaveUp: make(map[uint64]bool),
	}
	s.silenceTimer = time.AfterFunc(clientTimeout, func() { n.cluster.timeOutSession(s) })
	written := make(chan struct{})
	go func() {
		defer close(written)
		s.out.write(s.sock)
	}()
	n.cluster.locked(func() { n.sessions[s] = true })
	s.read()
	n.cluster.locked(func() { n.drop(s) })
	s.out.close()
	<-written
}

// drop removes a session from the node.
func (n *node) drop(s *session) {
	n.cluster.history.ended(s)
	delete(n.sessions, s)
	s.dropped = true
	s.silenceTimer.Stop()
	n.table.disconnect(s)
	if c := n.clients[s.client]; c != nil && c.open[s.number] == s {
		delete(c.open, s.number)
	}
}

// handle processes one line and reports whether the connection stays open.
func (n *node) handle(s *session, line string) bool {
	var r wire.Request
	err := wire.ParseRequest([]byte(line), &r)
	if r.Op == wire.OpCan { // The question belongs to the hello, so hooks and counts leave it out.
		n.cluster.locked(func() { n.answerCan(s, &r) })
		return true
	}
	act := n.actionFor(s, &r, err)
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	defer n.cluster.resetTimer()
	n.cluster.expire()
	n.cluster.history.checkRequest(s, line, &r, err)
	s.lastRequest = time.Now()
	s.silenceTimer.Reset(clientTimeout)
	return n.execute(s, &r, err, act)
}

func (n *node) answerCan(s *session, r *wire.Request) {
	if s.helloRefused {
		s.refuse(r, wire.CodeNeedHello)
	} else if s.client != "" && !s.dropped {
		s.reply(&wire.Reply{Kind: wire.KindCan, Tag: r.Tag, Text: []byte(wire.ServerAbilities)})
	}
}

func (n *node) actionFor(s *session, r *wire.Request, err error) action {
	hook := n.cluster.hookOf(n)
	if hook == nil || err != nil {
		return action{}
	}
	return hook(s, r)
}

func (n *node) execute(s *session, r *wire.Request, err error, act action) bool {
	switch {
	case s.dropped:
		return false
	case act.resetBefore:
		s.link.reset()
		return false
	case act.ignore:
		return true
	case act.reply != "":
		s.send(act.reply)
		return true
	}
	if r.Tag != 0 {
		s.actions[r.Tag] = act
	}
	if act.resetAfter {
		s.link.reset()
	}
	return n.decide(s, r, err) && !act.resetAfter
}

// decide implements the protocol. It reports whether the connection stays open.
func (n *node) decide(s *session, r *wire.Request, err error) bool {
	text, malformed := err.(wire.Malformed)
	code, refused := err.(wire.Code)
	switch {
	case malformed:
		return s.malformed(text.Error())
	case r.Op == wire.OpHello && err == nil:
		return n.hello(s, r)
	}
	s.gotRequest = true
	switch {
	case r.Op == wire.OpPing:
		s.reply(&wire.Reply{Kind: wire.KindPong, Tag: r.Tag})
	case s.helloRefused:
		s.refuse(r, wire.CodeNeedHello)
	case refused:
		s.refuse(r, code)
	case r.Op == wire.OpGiveUp:
		return n.giveUp(s, r)
	case !n.active():
		n.redirect(s, r)
	case r.Op == wire.OpCancel && s.client == "":
		s.refuse(r, wire.CodeNeedHello)
	case r.Why:
		s.send(fmt.Sprintf("B#%d 0 0 0 -", r.Tag))
	default:
		n.table.apply(s, r)
	}
	return true
}

func (n *node) redirect(s *session, r *wire.Request) {
	if n.cluster.active == "" {
		s.refuse(r, wire.CodeNotReady)
		return
	}
	s.answer(r, &wire.Reply{Kind: wire.KindMoved, Addr: []byte(n.cluster.active), Op: r.Op, Target: r.Target})
}

func (n *node) hello(s *session, r *wire.Request) bool {
	if s.gotRequest || s.client != "" {
		return s.malformed(wire.ErrHelloFirst.Error())
	}
	c := n.clientState(string(r.Client))
	if r.N <= c.greatest {
		s.helloRefused = true
		s.refuse(r, wire.CodeClientInUse)
		return true
	}
	c.greatest, c.open[r.N] = r.N, s
	s.client, s.number, s.helloRefused = string(r.Client), r.N, false
	if n.onHello != nil {
		line, staysOpen := n.onHello(s, r)
		s.send(line)
		return staysOpen
	}
	s.reply(n.helloReply(r))
	return true
}

func (n *node) helloReply(r *wire.Request) *wire.Reply {
	reply := &wire.Reply{Kind: wire.KindHello, Tag: r.Tag, Role: wire.RoleStandby, Generation: n.generation()}
	switch {
	case n.active():
		reply.Role, reply.Active = wire.RoleActive, []byte("-")
	case n.cluster.active == "":
		reply.Active = []byte("?")
	default:
		reply.Active = []byte(n.cluster.active)
	}
	return reply
}

func (n *node) clientState(client string) *clientState {
	c := n.clients[client]
	if c == nil {
		c = &clientState{open: make(map[uint64]*session)}
		n.clients[client] = c
	}
	return c
}

// giveUp handles X by closing the named connection of the client.
func (n *node) giveUp(s *session, r *wire.Request) bool {
	if s.client == "" {
		s.refuse(r, wire.CodeNeedHello)
		return true
	}
	c := n.clientState(s.client)
	c.greatest = max(c.greatest, r.N)
	s.gaveUp[r.N] = true
	other := c.open[r.N]
	if other != nil && other != s {
		n.drop(other)
		other.out.close()
		_ = other.link.server.Close()
	}
	s.reply(&wire.Reply{Kind: wire.KindGaveUp, Tag: r.Tag, N: r.N})
	return other != s
}

// notice announces the active node on every connection.
func (n *node) notice(addr string, generation uint64) {
	line := formatReply(&wire.Reply{Kind: wire.KindMoved, Addr: []byte(addr), Generation: generation})
	for s := range n.sessions {
		s.send(line)
	}
}
