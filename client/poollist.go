package client

import (
	"fmt"
	"slices"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// poolList is the checked list of a pool's acquire. Acquires share it, so it never changes.
type poolList struct {
	keys    []string
	take    int
	name    string
	members []wire.Member
}

// checkPool returns the list for an acquire. It remembers the latest one, because programs repeat their list.
func (c *Client) checkPool(keys []string, take int) (*poolList, error) {
	last := c.lastPool.Load()
	if last != nil && last.take == take && slices.Equal(last.keys, keys) {
		return last, nil
	}

	members := wire.MembersOf(keys, 0)
	if err := wire.CheckPool(members, take); err != nil {
		return nil, fmt.Errorf("acquire: %w", err)
	}
	for _, key := range keys {
		if err := checkKey(wire.OpAcquire, key); err != nil {
			return nil, acquireError(key, err)
		}
	}

	list := &poolList{keys: slices.Clone(keys), take: take, name: wire.PoolName(members), members: members}
	c.lastPool.Store(list)
	return list, nil
}
