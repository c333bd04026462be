package client

import (
	"context"
	"fmt"

	"github.com/caddylock/caddylock/client/internal/forspread"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func init() {
	forspread.CheckKey = func(key string) error { return checkKey(wire.OpAcquire, key) }
	forspread.Rank = func(ctx context.Context, locks any, key string, token uint64) (int, int, error) {
		return locks.(*Client).rank(ctx, key, token)
	}
}

// rank implements [forspread.Rank].
func (c *Client) rank(ctx context.Context, key string, token uint64) (rank, holders int, err error) {
	ic := idempotentCall{op: wire.OpWho, key: key, token: token, client: c}
	res, err := ic.runAsOp(ctx)
	if err != nil {
		return 0, 0, fmt.Errorf("query the rank on %q: %w", key, err)
	}

	details, holders := res.detailsOrZero(), res.holder.Holders
	if !details.Ranked || details.Rank > uint64(holders) { //nolint:gosec // the parser gives no negative count
		return 0, 0, fmt.Errorf("query the rank on %q: %w", key, forspread.ErrNoRank)
	}
	return int(details.Rank), holders, nil //nolint:gosec // at most holders
}
