//go:build linux

package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/caddylock/caddylock/client"
)

// round plays a plan while clients use the cluster, and returns the first violation.
func (bed *testbed) round(p *plan, found *findings) error {
	bed.tb.Helper()
	bed.seed = p.seed
	bed.setReplication(p.replication)
	bed.cluster.AwaitReplication(p.replication)
	stalls := bed.stalls()
	callers, err := startCallers(p.seed, bed.cluster.Addrs(), bed.dialAs)
	if err != nil {
		return err
	}
	defer callers.stop()
	if err := callers.awaitGrants(); err != nil {
		callers.close() // An open client would dial after its network namespace is gone.
		return fmt.Errorf("before the first fault: %w", err)
	}
	p.play(bed)
	faultsEnded := callers.now()
	bed.startAll()
	bed.cluster.AwaitInSync()
	recovered := callers.now()
	err = callers.awaitGrants()
	found.recovery = max(found.recovery, callers.now()-faultsEnded)
	callers.close()
	if err != nil {
		return fmt.Errorf("after the cluster recovered: %w", err)
	}
	found.count(p, callers)
	harm := p.harm()
	if harm < p.worstHarm() && bed.stalls() > stalls {
		harm = p.worstHarm()
		found.stalled++
	}
	if err := cmp.Or(bed.checkReleased(harm), callers.check(harm, recovered, bed.tokens, found)); err != nil {
		return err
	}
	checked := time.Now()
	bed.cluster.AwaitIdle()
	found.idle = max(found.idle, time.Since(checked))
	return nil
}

// checkReleased runs checkNoPlaceLeaked, unless the round's faults may have lost a release.
func (bed *testbed) checkReleased(h harm) error {
	if h != harmless {
		return nil
	}
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return bed.dialAs(ctx, 0, addr) }
	locks, err := client.New(bed.cluster.Addrs(), client.WithDialer(dial), client.WithUnavailableAfter(callTimeout))
	if err != nil {
		return err
	}
	return errors.Join(checkNoPlaceLeaked(bed.seed, locks.Query), locks.Close(context.Background()))
}
