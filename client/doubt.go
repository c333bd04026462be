package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// doubt implements [settings.CommandAPI.Doubt].
func (c *Client) doubt() error {
	r := &c.router
	r.mu.Lock()
	defer r.mu.Unlock()
	var found error
	for _, l := range r.links() {
		if l.conn == nil {
			continue
		}
		if l.conn.active {
			return nil
		}
		if doubt, ok := errors.AsType[wire.Doubt](l.err); ok {
			found = AddrError{Addr: l.addr, Err: doubt}
		}
	}
	return found
}

// explainDoubt adds the cause to the error of a call whose deadline has passed at a server in doubt.
func (c *Client) explainDoubt(err error) error {
	if err != context.DeadlineExceeded {
		return err
	}
	if doubt := c.doubt(); doubt != nil {
		return fmt.Errorf("%w; %w", err, doubt)
	}
	return err
}
