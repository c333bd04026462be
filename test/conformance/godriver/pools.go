package godriver

import (
	"strconv"
	"strings"

	"github.com/caddylock/caddylock/client"
)

func (c *call) take() int { return must(strconv.Atoi(c.fields.Get("take"))) }

func (c *call) acquireFromPool(locks *client.Client) error {
	if !c.fields.Has("take") {
		l, err := locks.AcquireAny(c.ctx, c.list("any"), c.lockOptions()...)
		if err == nil {
			c.held.Store(&held{l, l.Done(), l.Check})
			c.reportMembers(l)
		}
		return err
	}

	m, err := locks.AcquireSome(c.ctx, c.list("any"), c.take(), c.lockOptions()...)
	if err == nil {
		c.held.Store(&held{m, m.Done(), m.Check})
		c.reportMembers(m.Locks()...)
	}
	return err
}

func (c *call) reportMembers(locks ...*client.Lock) {
	var keys, tokens []string
	for _, l := range locks {
		keys = append(keys, l.Key())
		tokens = append(tokens, strconv.FormatUint(l.Token(), 10))
	}
	c.result("key", strings.Join(keys, ","))
	c.result("token", strings.Join(tokens, ","))
}
