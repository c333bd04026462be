package sim

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/caddylock/caddylock/replication/access"
)

// caller is a client of a story, on a machine of its own. It sends what the story
// says, and nothing else but its name.
type caller struct {
	machine
	sock *socket
	// dialled counts its connections.
	dialled uint64
	// lines are those that came and were not read yet, rest the beginning of the
	// next one.
	lines []string
	rest  string
}

// id is what the caller calls itself: a name of the length that the protocol wants.
func (c *caller) id() string { return c.name + strings.Repeat(".", max(0, 16-len(c.name))) }

// accessTokenOf is what a caller shows that has a name in the access rules.
func accessTokenOf(name string) string { return "the-access-token-of-" + name + "..." }

// rulesFor are access rules in which these callers have names. All may acquire all keys.
func rulesFor(names []string) *access.Rules {
	clients := make([]access.Client, len(names))
	for i, name := range names {
		clients[i] = access.Client{Name: name, Tokens: []access.TokenHash{sha256.Sum256([]byte(accessTokenOf(name)))}}
	}
	return access.NewRules([]access.Grant{{Right: access.Acquire, Prefix: true}}, clients)
}

// hangUp closes the caller's connection, if it has one.
func (c *caller) hangUp() {
	if c.sock != nil {
		c.sock.leave(false)
		c.sock = nil
	}
}

// dial gives up the connection in use for another one.
func (c *caller) dial(h *host) {
	c.hangUp()
	c.rest = ""
	c.dialled++
	c.sock = c.w.dialNode(c, h)
}

func (c *caller) connected(s *socket) {
	if s == c.sock {
		s.welcomed = true
		hello := fmt.Appendf(nil, "H %s %d", c.id(), c.dialled)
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
	lines := strings.Split(c.rest+string(data), "\n")
	c.rest = lines[len(lines)-1]
	c.lines = append(c.lines, lines[:len(lines)-1]...)
	c.w.tracef("%s < %s: %.200q", c.name, s.host.name, data)
}

func (c *caller) park(*socket, *process) {}

// send sends lines in one write. It returns false if there is no connection.
func (c *caller) send(lines string) bool {
	if c.sock == nil || !c.sock.welcomed {
		return false
	}
	c.w.tracef("%s > %s: %.200q", c.name, c.sock.host.name, lines)
	c.sock.send([]byte(lines + "\n"))
	return true
}

// resources are what the locks of a story protect, and what callers have read there.
type resources struct {
	w *world
	// read is the version that a token's holder has seen last.
	read map[uint64]uint64
}

// reads returns false if the resource refuses the token.
func (r *resources) reads(key int, token uint64) bool {
	one := &r.w.resources[key]
	r.read[token] = one.version
	return one.admit(token)
}

// writes is reads for a change of what was read before.
func (r *resources) writes(key int, token uint64) (ok, lost bool) {
	return r.w.resources[key].write(token, r.read[token])
}
