package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/internal/doubtwait"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func init() {
	doubtwait.Never = Option(func(o *options) error {
		o.skipsDoubts = true
		return nil
	})
}

// noteDoubt lets the acquire wait for the end of the doubt that has turned its attempt away, if any has. A time
// that the program has set for finding a server takes precedence.
func (a *acquisition) noteDoubt(doubt wire.Doubt) {
	if o := &a.client.opts; !o.unavailableAfterSet && !o.skipsDoubts {
		// The request's wait also reflects the context's deadline.
		a.doubt.Consider(doubt, a.call.req.Wait-time.Duration(a.client.now()-a.call.sent))
	}
}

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
