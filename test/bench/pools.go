package main

import (
	"context"
	"fmt"

	"github.com/caddylock/caddylock/internal/load"
)

// poolSize is the number of members in the pool.
const poolSize = 8

// pools compares taking any free member of a pool with taking a plain lock, through the Go client.
func (s *suite) pools() {
	plain := &row{setup: lockServer("a plain lock"), generator: through(caddylockClient)}
	pooled := &row{setup: lockServer(fmt.Sprintf("one of %d members", poolSize)), generator: through(poolClient)}
	loads := connections(1, poolSize)
	s.compare(loads, plain, pooled)

	t := s.table("Pools", "", "1 caller", fmt.Sprintf("%d callers", poolSize))
	addCells(t, "rate, as a share of a plain lock's", loads, func(w load.Workload) string {
		return ratioOf(pooled.results[w], plain.results[w], perSecond).plain()
	})
}

// poolClient ignores the caller's key, and takes a member of one pool.
func poolClient(v *service) (lockFunc, error) {
	members := make([]string, poolSize)
	for i := range members {
		members[i] = fmt.Sprint("gpu/", i)
	}

	c, err := v.lockClient()
	return func(ctx context.Context, _ string) (heldLock, error) { return c.AcquireAny(ctx, members) }, err
}
