package sim

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/replication/access"
)

// caller is a client in a story. Apart from its hello, it sends only the lines in the story.
type caller struct {
	machine
	sock *socket
	// dialed counts its connections.
	dialed uint64
	// lines are the replies that no step has checked yet. partial is the start of the next one.
	lines   []string
	partial string
}

// id returns the caller's client ID: its name, padded to the protocol's minimum length.
func (c *caller) id() string { return c.name + strings.Repeat(".", max(0, 16-len(c.name))) }

// accessTokenOf returns the access token of a caller that has an identity.
func accessTokenOf(name string) string { return "the-access-token-of-" + name + "..." }

// rulesWith changes the story's access rules and returns them. By default any client may acquire or query any key.
func (s *story) rulesWith(option string, args []string) *access.Rules {
	p := s.policy
	if p.Grants == nil {
		p.Grants = []access.Grant{{Right: access.Acquire, Prefix: true}, {Right: access.Query, Prefix: true}}
	}
	p.Clients = slices.Clone(p.Clients) // Running nodes have the old ones.
	client := func(name string) *access.Client {
		i := slices.IndexFunc(p.Clients, func(c access.Client) bool { return c.Name == name })
		if i < 0 {
			s.fail("%s has no identity", name)
		}
		return &p.Clients[i]
	}
	switch option {
	case "identities":
		p.Clients = nil
		for _, name := range args {
			p.Clients = append(p.Clients, access.Client{Name: name, Tokens: []access.TokenHash{sha256.Sum256([]byte(accessTokenOf(name)))}})
		}
	case "release":
		client(args[0]).Grants = []access.Grant{{Right: access.Release, Prefix: true}}
	case "readers":
		p.Grants = []access.Grant{{Right: access.AcquireShared, Prefix: true}, {Right: access.Query, Prefix: true}}
	case "quota":
		client(args[0]).Quota.MaxKeys = s.number(args[1])
	case "limit":
		p.Limits = []access.FixedLimit{{Holders: uint32(s.number(args[0])), Key: args[1]}}
	}
	s.policy = p
	return p.Rules()
}

// hangUp closes the caller's connection, if it has one.
func (c *caller) hangUp() {
	if c.sock != nil {
		c.sock.closeClientEnd(false)
		c.sock = nil
	}
}

// dial replaces the caller's connection with a new one to h.
func (c *caller) dial(h *host) {
	c.hangUp()
	c.partial = ""
	c.dialed++
	c.sock = c.w.dialNode(c, h)
}

func (c *caller) connected(s *socket) {
	if s == c.sock {
		s.helloDone = true
		hello := fmt.Appendf(nil, "H %s %d", c.id(), c.dialed)
		if c.w.plan.options.Access.Knows(c.name) {
			hello = append(hello, " "+accessTokenOf(c.name)...)
		}
		s.send(append(hello, '\n'))
	}
}

func (c *caller) dialFailed(s *socket) { c.disconnected(s) }

func (c *caller) disconnected(s *socket) {
	if s == c.sock {
		c.sock = nil
	}
}

func (c *caller) receive(s *socket, data []byte) {
	if s != c.sock {
		return
	}
	lines := strings.Split(c.partial+string(data), "\n")
	c.partial = lines[len(lines)-1]
	c.lines = append(c.lines, lines[:len(lines)-1]...)
	c.w.tracef("%s < %s: %.200q", c.name, s.host.name, data)
}

func (c *caller) noteBuffered(*socket) {}

// send sends lines in one write. It returns false if there is no connection.
func (c *caller) send(lines string) bool {
	if c.sock == nil || !c.sock.helloDone {
		return false
	}
	c.w.tracef("%s > %s: %.200q", c.name, c.sock.host.name, lines)
	c.sock.send([]byte(lines + "\n"))
	return true
}

// storyResources gives callers access to the fenced resources.
type storyResources struct {
	w *world
	// versions maps a token to the version that its holder last read.
	versions map[uint64]uint64
}

// read reads a resource and reports whether it accepted the token.
func (r *storyResources) read(key int, token uint64) bool {
	one := &r.w.resources[key]
	r.versions[token] = one.version
	return one.admit(token, r.w.history.issued[token].limit)
}

// write updates a resource based on the token's last read. See resource.write for the results.
func (r *storyResources) write(key int, token uint64) (ok, lost bool) {
	return r.w.resources[key].write(token, r.versions[token])
}

func (s *story) callerDials(args []string) { s.caller(args[0]).dial(s.node(args[1])) }

func (s *story) callerHangsUp(args []string) { s.caller(args[0]).hangUp() }

func (s *story) callerSends(args []string) {
	if !s.caller(args[0]).send(s.expand(args[1])) {
		s.fail("%s has no connection", args[0])
	}
}

// callerReceives consumes a caller's next reply and checks it.
func (s *story) callerReceives(args []string) {
	c := s.caller(args[0])
	if len(c.lines) == 0 {
		s.fail("%s got nothing, want %q", args[0], s.expand(args[1]))
	}
	line := c.lines[0]
	c.lines = c.lines[1:]
	if !s.matches(line, args[1]) {
		s.fail("%s got %q, want %q", args[0], line, s.expand(args[1]))
	}
}

func (s *story) callerIsDisconnected(args []string) {
	if s.caller(args[0]).sock != nil {
		s.fail("%s's connection is still open", args[0])
	}
}

func (s *story) callerReads(args []string) {
	if !s.resources.read(s.w.keyIndex([]byte(args[1])), s.token(args[2])) {
		s.fail("the resource rejected %s with %s, want it accepted", args[0], args[2])
	}
}

func (s *story) callerMayNotRead(args []string) {
	if s.resources.read(s.w.keyIndex([]byte(args[1])), s.token(args[2])) {
		s.fail("the resource accepted %s with %s, want it rejected", args[0], args[2])
	}
}

func (s *story) callerWrites(args []string) {
	switch ok, lost := s.resources.write(s.w.keyIndex([]byte(args[1])), s.token(args[2])); {
	case lost:
		s.fail("%s overwrote a version that it had not read", args[0])
	case !ok:
		s.fail("the resource rejected %s with %s, want it accepted", args[0], args[2])
	}
}

func (s *story) callerMayNotWrite(args []string) {
	if ok, _ := s.resources.write(s.w.keyIndex([]byte(args[1])), s.token(args[2])); ok {
		s.fail("the resource accepted %s with %s, want it rejected", args[0], args[2])
	}
}
