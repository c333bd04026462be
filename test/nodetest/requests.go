package nodetest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// Free is the token that a query reports for a key without a holder.
const Free = "0"

// Greet sends a hello with a client ID and a connection number, and fails the test unless an active
// node replies.
func (c *Caller) Greet(id string, number int) {
	c.tb.Helper()
	if got := c.Call(fmt.Sprintf("H %s %d", id, number)); !strings.HasPrefix(got, "H lock/1 active - ") {
		c.tb.Errorf("got %q, want the hello of an active node", got)
	}
}

// Acquire acquires a free key and returns the token.
func (c *Caller) Acquire(lease, key string) (token string) {
	c.tb.Helper()
	c.Send("A " + lease + " try " + key)
	return c.ReceiveGrant(key)
}

// ReceiveGrant reads a reply that must grant key, and returns the token.
func (c *Caller) ReceiveGrant(key string) (token string) {
	c.tb.Helper()
	reply := c.ReceiveReply()
	token = TokenOf(c.tb, reply)
	if _, rest, _ := strings.Cut(reply, " "); rest != token+" "+key {
		c.tb.Errorf("got %q, want a grant of %q", reply, key)
	}
	return token
}

// Release releases a key, and fails the test unless token held it.
func (c *Caller) Release(token, key string) {
	c.tb.Helper()
	line := "R " + token + " " + key
	c.Expect(line, line)
}

// Holder returns the token that holds a key, or [Free]. It skips notices of every kind.
func (c *Caller) Holder(key string) (token string) {
	c.tb.Helper()
	reply := c.Call("Q " + key)
	for strings.HasPrefix(reply, "M ") && strings.Count(reply, " ") == 2 {
		reply = c.Receive()
	}
	if _, err := fmt.Sscanf(reply, "Q %s ", &token); err != nil {
		c.tb.Errorf("got %q, want the reply to a query of %q", reply, key)
	}
	return token
}

// ExpectHolder fails the test unless token, which may be [Free], holds the key.
func (c *Caller) ExpectHolder(token, key string) {
	c.tb.Helper()
	if got := c.Holder(key); got != token {
		c.tb.Errorf("%q is held by token %s, want %s", key, got, token)
	}
}

// TokenOf returns the token of a grant.
func TokenOf(tb testing.TB, line string) string {
	tb.Helper()
	kind, rest, _ := strings.Cut(line, " ")
	token, _, _ := strings.Cut(rest, " ")
	if !strings.HasPrefix(kind, "A") {
		tb.Errorf("got %q, want a grant", line)
	}
	return token
}

// ParseToken returns a token as a number, and ends the test if it is none.
func ParseToken(tb testing.TB, token string) uint64 {
	tb.Helper()
	number, err := strconv.ParseUint(token, 10, 64)
	if err != nil {
		tb.Fatal(err)
	}
	return number
}
