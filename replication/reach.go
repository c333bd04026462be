package replication

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/role"
)

// pingSelf looks now and then whether clients can reach the node at its address. A
// listener can fail while its process goes on, and a node that nobody can reach must
// not be the active one. It counts only once the address has worked: it need not be
// one that the node itself can dial. A node that turns connections away meanwhile is
// full, and can be reached: another one would be as full a moment later.
func (n *Node) pingSelf() {
	var addr string
	var worked, lost bool
	var last time.Time
	var before outages
	for n.sleep(n.options.Load().FailureTimeout / 2) {
		timeout := n.options.Load().FailureTimeout
		cluster := n.cluster()
		if cluster.Advertise != addr {
			// What was known is of another address.
			addr, worked, lost, before = cluster.Advertise, false, false, outages{}
			n.setReachable(true)
		}
		if addr == "" {
			continue
		}
		turnedAway := n.turnedAway()
		err := n.ping(&cluster, timeout/2)
		switch {
		case err == nil:
			worked, lost, last = true, false, time.Now()
			n.setReachable(true)
		case n.turnedAway() != turnedAway:
			last = time.Now()
		case worked && time.Since(last) > before.patience(timeout) && n.background.Err() == nil:
			if !lost {
				lost = true
				before.add()
				n.logger.Load().Warn("this node does not answer at its own address", zap.String("event", "own-address-silent"), zap.Error(err))
			}
			n.setReachable(false)
		}
	}
}

// turnedAway counts the connections that had to go, or were not let in, because there were too
// many: by the node, and by its process before they got to the node.
func (n *Node) turnedAway() uint64 {
	count := n.conns.crowded.Load()
	if before := n.turnedAwayBefore.Load(); before != nil && *before != nil {
		count += (*before)()
	}
	return count
}

// outages are the times at which a node did not answer at its own address.
type outages struct {
	lately int
	last   time.Time
}

// outageMemory is for how long an outage counts.
const outageMemory = 10 * time.Minute

// patience is how long the address has to fail until that counts. It doubles
// with each outage, up to 32 times: where all nodes are overloaded, whichever has the
// clients finds itself out of reach, and the active role would go round for ever.
func (o *outages) patience(timeout time.Duration) time.Duration {
	return timeout << min(o.count(), 5)
}

// count returns how many there were lately.
func (o *outages) count() int {
	if time.Since(o.last) > outageMemory {
		return 0
	}
	return o.lately
}

func (o *outages) add() { *o = outages{o.count() + 1, time.Now()} }

// sleep returns false if the node ends meanwhile.
func (n *Node) sleep(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-n.background.Done():
		return false
	case <-timer.C:
		return true
	}
}

// cluster is the one that counts now.
func (n *Node) cluster() Cluster {
	n.control.mu.Lock()
	defer n.control.mu.Unlock()
	return n.control.cluster
}

func (n *Node) setReachable(reachable bool) {
	n.control.mu.Lock()
	defer n.control.mu.Unlock()
	n.step(role.SelfChecked{Reachable: reachable})
}

// ping asks the node at its own address for a sign of life.
func (n *Node) ping(cluster *Cluster, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(n.background, timeout)
	defer cancel()
	dial := cluster.Dial
	if dial == nil {
		dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	sock, err := dial(ctx, cluster.Advertise)
	if err != nil {
		return err
	}
	defer sock.Close()
	// A shutdown must not wait for it.
	defer context.AfterFunc(ctx, func() { _ = sock.SetDeadline(longAgo) })()
	if _, err := sock.Write([]byte("P\n")); err != nil {
		return err
	}
	answer := make([]byte, len("P\n"))
	if _, err := io.ReadFull(sock, answer); err != nil {
		return err
	}
	if string(answer) != "P\n" {
		return errors.New("the answer to P is another")
	}
	return nil
}
