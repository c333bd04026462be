package session

import (
	"cmp"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/audit"
)

// greeting says how the client has introduced itself.
type greeting uint8

const (
	noRequestYet greeting = iota
	// named has sent an accepted hello.
	named
	// anonymous began with another request, and may not send a hello any more.
	anonymous
	// helloRejected may only ping or send another hello, because its requests may be stale copies.
	helloRejected
)

// dispatch processes one line, and reports whether the connection stays open.
func (c *Conn) dispatch(now lockcore.Instant, line []byte) bool {
	if !c.gotRequest.Load() {
		c.gotRequest.Store(true)
	}
	var r wire.Request
	err := wire.ParseRequest(line, &r)
	if c.list.lines > 0 || r.Take > 0 {
		err = c.attachList(&r, err)
	}
	if r.Op == wire.OpHello && err == nil {
		return c.hello(now, &r)
	}
	if text, ok := err.(wire.Malformed); ok {
		c.protocolError(text)
		return false
	}
	if r.Op == wire.OpList {
		return c.addMember(&r)
	}
	if c.greeting == noRequestYet {
		c.greeting = anonymous
	}
	if !c.identified && !c.admit(now) && r.Op != wire.OpPing {
		c.refuseAdmission(&r)
		return false
	}
	switch code, invalid := err.(wire.Code); {
	case r.Op == wire.OpPing:
		c.knowsPings.Store(true)
		c.out.Add(&wire.Reply{Kind: wire.KindPong, Tag: r.Tag})
	case c.greeting == helloRejected:
		c.refuse(&r, wire.CodeNeedHello)
	case invalid:
		if code != wire.CodeBadKey {
			code = cmp.Or(c.checkLimits(&r), code) // Name the first invalid field.
		}
		c.refuse(&r, code)
	case r.Op == wire.OpReady:
		c.answerReady(&r, c.server.ready())
	case r.Op == wire.OpCan:
		c.answerCan(&r)
	case r.Op == wire.OpGiveUp:
		return c.giveUp(now, &r)
	default:
		c.batch.line = line
		c.lockRequest(now, &r)
		return !c.guesses.tooMany()
	}
	return true
}

func (c *Conn) hello(now lockcore.Instant, r *wire.Request) bool {
	if c.greeting == named || c.greeting == anonymous {
		c.protocolError(wire.ErrHelloFirst)
		return false
	}
	o := c.options()
	c.principal.setAccessToken(r.AccessToken)
	identity, known := c.principal.identity(o.Access)
	if !c.admit(now) {
		c.refuseAdmission(r)
		return false
	}
	c.greeting = helloRejected
	switch denied := c.principal.isRevoked(o.Revoked) || !known; {
	case denied && c.server.Trail.Full():
		c.refuse(r, wire.CodeNotReady) // Each denial would add a line to the trail.
	case denied:
		c.deny(r, audit.DeniedToken)
	case !c.register(string(r.Client), identity, r.N):
		c.refuse(r, wire.CodeClientInUse)
	default:
		c.greeting = named
		c.knowsPings.Store(true)
		c.noteHello(now)
		c.out.Add(c.server.helloReply(r.Tag))
	}
	return true
}

// answerReady answers a readiness probe.
func (c *Conn) answerReady(r *wire.Request, ready bool) {
	reply := wire.Reply{Kind: wire.KindPong, Tag: r.Tag}
	if !ready { // This is an answer, so it does not count as a refusal.
		reply = wire.Reply{Kind: wire.KindError, Tag: r.Tag, Op: r.Op, Code: wire.CodeNotReady, Key: r.Key}
		reply.Details = c.detailsOf(reply.Code)
	}
	c.out.Add(&reply)
}

// answerCan names this node's abilities, and records whether the client wants details.
func (c *Conn) answerCan(r *wire.Request) {
	reply := wire.Reply{Kind: wire.KindCan, Tag: r.Tag, Text: []byte(wire.ServerAbilities)}
	if slices.Contains(strings.Fields(string(r.Key)), wire.AbilityDetails) {
		c.wantsDetails = true
		reply.Details = &wire.Details{MaxLease: c.maxLease()}
	}
	c.out.Add(&reply)
}

// register attaches the connection to a named client. It reports false for a used number.
func (c *Conn) register(clientID, identity string, number uint64) bool {
	client := c.server.clients.open(clientName{id: clientID, identity: identity}, number, c)
	if client == nil {
		return false
	}
	c.client, c.number = client, number
	c.setOwner(clientID, identity)
	return true
}

// giveUp closes one of the client's connections, possibly this one.
func (c *Conn) giveUp(now lockcore.Instant, r *wire.Request) bool {
	if c.client == nil {
		c.refuse(r, wire.CodeNeedHello)
		return true
	}
	target := c.server.clients.giveUp(c.client, r.N)
	if target == c {
		c.advance(closed)
	} else if target != nil {
		target.Abort()
		target.fence(now)
	}
	c.out.Add(&wire.Reply{Kind: wire.KindGaveUp, Tag: r.Tag, N: r.N})
	return target != c
}
