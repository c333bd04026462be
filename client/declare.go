package client

import (
	"context"
	"slices"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// declare implements [settings.CommandAPI.Declare].
func (c *Client) declare(ctx context.Context, key string, interval wire.Monitor) error {
	ic := idempotentCall{op: wire.OpQuery, monitor: interval, key: key, client: c}
	_, err := ic.runAsOp(ctx)
	return err
}

// confirmMonitor reports whether the server behind cn takes declarations. An older one would answer as if it
// did. If confirmMonitor reports false without an error, the caller tries another connection.
func (c *Client) confirmMonitor(ctx context.Context, cn *conn, key string) (bool, error) {
	abilities, err := cn.awaitAbilities(ctx)
	switch {
	case slices.Contains(abilities, wire.AbilityMonitor):
		return true, nil
	case err != nil, !c.router.isActive(cn):
		return false, ctx.Err()
	}
	return false, &RefusedError{Op: wire.OpQuery, Key: key, Code: CodeOldPeer, detail: "the server is too old for declared jobs"}
}
