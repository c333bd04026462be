package replication_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/clientcert"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// trio is a cluster in virtual time. Node 0 is active at first.
type trio struct {
	t     *testing.T
	nodes [3]*trioNode
}

type trioNode struct {
	*replication.Node
	settings replication.Settings
	// A dead node refuses connections. A node that is cut off loses all traffic without a sign.
	dead, cutOff atomic.Bool
	accepted     atomic.Int32
}

var trioAddrs = []string{"n:0", "n:1", "n:2"}

func startTrio(t *testing.T, mode string, change func(*replication.Options)) *trio {
	return startTrioWith(t, mode, func(_ int, s *replication.Settings) {
		if change != nil {
			change(&s.Options)
		}
	})
}

// startTrioWith is like startTrio, but can change any setting of each node.
func startTrioWith(t *testing.T, mode string, change func(node int, s *replication.Settings)) *trio {
	c := &trio{t: t}
	for i := range c.nodes {
		c.nodes[i] = &trioNode{Node: replication.NewNode()}
	}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // The last dials reach stopped nodes.
	for i, n := range c.nodes {
		o := replication.DefaultOptions()
		o.Sync, o.Quorum, o.FailbackDelay = mode == "sync", mode == "quorum", time.Hour
		n.settings = replication.Settings{
			Options: o, Storage: new(memstorage.Storage), Journal: new(memdisk.Dir), Log: zap.NewNop(),
			Cluster: replication.Cluster{Advertise: trioAddrs[i], Peers: trioAddrs, Secrets: []string{"the secret of the peers"}, Dial: c.dialFrom(n)},
		}
		change(i, &n.settings)
		if err := n.Start(t.Context(), n.settings); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			n.dead.Store(true)
			n.Kill()
			time.Sleep(5 * time.Second)
			poll.UntilNil(t, n.CheckIdle)
		})
	}
	time.Sleep(5 * time.Second)
	if c.active() != c.nodes[0] {
		if _, err := c.active().Handoff(t.Context(), replication.HandoffRequest{To: trioAddrs[0]}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
	}
	synctest.Wait() // The nodes have timers for this instant too, and a dial takes a connection's place.
	return c
}

func (c *trio) dialFrom(from *trioNode) func(context.Context, string) (net.Conn, error) {
	return func(_ context.Context, addr string) (net.Conn, error) {
		to := c.nodes[addr[len(addr)-1]-'0']
		if to.dead.Load() {
			return nil, syscall.ECONNREFUSED
		}
		if to != from {
			to.accepted.Add(1)
		}
		near, far := session.NewPipe(new(net.TCPAddr), new(net.TCPAddr))
		isCut := func() bool { return from.cutOff.Load() || to.cutOff.Load() }
		go func() {
			conn := lossyConn{far, isCut}
			defer conn.Close()
			_ = to.Serve(conn)
		}()
		return lossyConn{near, isCut}, nil
	}
}

// lossyConn loses its output, and the news of its end, while it is cut.
type lossyConn struct {
	net.Conn
	isCut func() bool
}

func (c lossyConn) Write(data []byte) (int, error) {
	if c.isCut() {
		return len(data), nil
	}
	return c.Conn.Write(data)
}

func (c lossyConn) Close() error {
	if c.isCut() {
		return c.SetDeadline(time.Now())
	}
	return c.Conn.Close()
}

func (c *trio) active() *trioNode {
	for _, n := range c.nodes {
		if n.Serving() && !n.cutOff.Load() {
			return n
		}
	}
	c.t.Fatal("no node is active")
	return nil
}

func (c *trio) call(node int, caller replication.Caller) *nodetest.Caller {
	c.t.Helper()
	conn, err := c.nodes[node].DialActive(c.t.Context(), caller)
	if err != nil {
		c.t.Fatal(err)
	}
	return nodetest.NewCaller(c.t, conn)
}

func (c *trio) client(node int) *client.Client {
	locks, err := client.New([]string{"in-process"}, client.WithDialer(func(ctx context.Context, _, _ string) (net.Conn, error) {
		return c.nodes[node].DialActive(ctx, replication.Caller{})
	}))
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = locks.Close(context.Background()) })
	return locks
}

func (c *trio) handOff(to int) {
	c.t.Helper()
	if _, err := c.active().Handoff(c.t.Context(), replication.HandoffRequest{To: trioAddrs[to]}); err != nil {
		c.t.Fatal(err)
	}
}

func (c *trio) stop(node int) {
	if err := c.nodes[node].Shutdown(c.t.Context()); err != nil {
		c.t.Error(err)
	}
	c.nodes[node].dead.Store(true)
}

func (n *trioNode) holders() (owners []string) {
	n.Walk(func(h *lockcore.Held) {
		owners = append(owners, fmt.Sprintf("%s %q %s", h.Key, h.Owner.Identity, h.Owner.Addr))
	}, func(*lockcore.Waiting) {})
	return owners
}

func TestDialActiveCarriesTheCallersAddressAndCertificate(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		c := startTrio(t, "async", func(o *replication.Options) { o.Access = shopRules(access.Quota{}) })
		ca := hosttest.NewCA(t)
		leaf := ca.Sign(&x509.Certificate{Subject: pkix.Name{CommonName: "shop"}}, 7)
		state := &tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}
		unverified, verified := callerAt("192.0.2.1:1"), callerAt("[fe80::2%any text]:2")
		unverified.Certificate = clientcert.FromTLS(state)
		state.VerifiedChains = [][]*x509.Certificate{{leaf, ca.Cert}}
		verified.Certificate = clientcert.FromTLS(state)

		shop := c.call(1, verified)
		shop.Acquire("60", "shop/1")
		c.call(1, unverified).Expect("A 60 0 shop/2", "E A denied shop/2")
		c.call(1, replication.Caller{}).Expect("A 60 0 shop/3", "E A denied shop/3")
		if got, want := fmt.Sprint(c.active().holders()), `[shop/1 "shop" [fe80::2]:2]`; got != want {
			t.Errorf("got the holders %s, want %s", got, want)
		}
		c.active().SetRevoked(ca.Revoke(7))
		shop.Expect("A 60 0 shop/4", "E A cert-revoked shop/4")
		if _, err := c.nodes[1].DialActive(t.Context(), replication.Caller{Certificate: shopCertificate{}}); err == nil {
			t.Error("a certificate that cannot be sent was dropped without an error")
		}
	})
}

// Each client holds one key and waits for another, so both must survive every change.
func TestClientsOfDialActiveKeepTheirLocksAndPlaces(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*trio){
		"handoffs": func(c *trio) {
			for _, to := range []int{1, 2, 0, 1} {
				c.handOff(to)
				time.Sleep(time.Second)
			}
		},
		"crash":   func(c *trio) { c.nodes[0].dead.Store(true); c.nodes[0].Kill() },
		"freeze":  func(c *trio) { c.nodes[0].cutOff.Store(true); time.Sleep(4 * time.Second) },
		"stop":    func(c *trio) { c.stop(0) },
		"stopped": func(c *trio) { c.stop(2); time.Sleep(time.Second); c.handOff(1) },
	} {
		for _, mode := range []string{"async", "sync", "quorum"} {
			hosttest.BubbleRun(t, name+"/"+mode, func(t *testing.T) {
				c := startTrio(t, mode, nil)
				first, err := c.client(2).Acquire(t.Context(), "k")
				if err != nil {
					t.Fatal(err)
				}
				fronts := []int{2, 1, 2, 1, 0}
				if name == "crash" || name == "freeze" {
					fronts = fronts[:4]
				}
				order := queueUp(c, fronts)
				change(c)
				time.Sleep(time.Second)
				began := time.Now()
				if err := first.Release(t.Context()); err != nil {
					t.Error(err)
				}
				for want := range fronts {
					if got := <-order; got != want {
						t.Errorf("waiter %d got the key, want waiter %d", got, want)
					}
				}
				if took := time.Since(began); took > time.Second {
					t.Errorf("the queue took %s of virtual time, want at most 1s", took)
				}
			})
		}
	}
}

// queueUp lets a client on each of the nodes wait for the key k. The channel gets their numbers in
// the order of the grants.
func queueUp(c *trio, nodes []int) <-chan int {
	order := make(chan int, len(nodes))
	var waiters sync.WaitGroup
	for i, node := range nodes {
		locks := c.client(node)
		waiters.Go(func() {
			lock, err := locks.Acquire(c.t.Context(), "k")
			if order <- i; err == nil {
				err = lock.Release(context.Background())
			}
			if err != nil {
				c.t.Errorf("waiter %d: %v", i, err)
			}
		})
		time.Sleep(10 * time.Millisecond)
	}
	c.t.Cleanup(waiters.Wait)
	return order
}

func TestDialActiveWaitersNeedNoPingsAndShareOneConnection(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		c := startTrio(t, "async", nil)
		holder, before := c.call(0, replication.Caller{}), c.nodes[0].accepted.Load()
		token := holder.Acquire("600", "k")
		var waiters []*nodetest.Caller
		for i := range 20 {
			waiters = append(waiters, c.call(i%2, replication.Caller{}))
			waiters[i].Send("A 60 0 k")
			synctest.Wait()
		}
		time.Sleep(2 * c.nodes[0].settings.Options.ClientTimeout)
		for _, next := range waiters {
			holder.Send("R " + token + " k")
			holder.HangUp() // The release still counts.
			holder, token = next, nodetest.TokenOf(t, next.Receive())
		}
		if dials := c.nodes[0].accepted.Load() - before; dials != 1 {
			t.Errorf("the standby dialled %d times, want once", dials)
		}
	})
}

func TestRelayedWaitersEndWithTheirNode(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*trio){
		"cut off": func(c *trio) { c.nodes[2].cutOff.Store(true); time.Sleep(16 * time.Second) },
		"removed": func(c *trio) {
			c.nodes[0].settings.Cluster.Peers = trioAddrs[:2]
			c.nodes[0].Reconfigure(c.nodes[0].settings)
		},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			c := startTrio(t, "async", nil)
			c.call(0, replication.Caller{}).Acquire("600", "k")
			waiter := c.call(2, replication.Caller{})
			waiter.Send("A 60 0 k")
			synctest.Wait()
			before := c.nodes[0].Stats().Waiting
			lose(c)
			synctest.Wait()
			if after := c.nodes[0].Stats().Waiting; before != 1 || after != 0 {
				t.Errorf("got %d and then %d waiters, want 1 and 0", before, after)
			}
			waiter.ReadToEnd()
		})
	}
}

func TestRelayedConnectionsCountAgainstLimitsButAreNotEvictedForSilence(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		c := startTrio(t, "async", func(o *replication.Options) { o.Access = shopRules(access.Quota{MaxConnections: 1}) })
		first := c.call(1, replication.Caller{})
		first.Call("H anna............ 1 " + shopToken)
		time.Sleep(10 * time.Second)
		if got := c.call(2, replication.Caller{}).Call("H bert............ 1 " + shopToken); !strings.Contains(got, "too-many-conns") {
			t.Errorf("got %q, want too-many-conns", got)
		}
		first.Acquire("60", "shop/1")
	})
}

func TestDialActiveIsNotBoundByALimitLoweredForFiles(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		c := startTrio(t, "async", func(o *replication.Options) { o.MaxConnections, o.UnloweredMaxConnections = 1, 4 })
		ordinary := func() *nodetest.Caller { return nodetest.NewCaller(t, c.nodes[0].Connect(replication.Caller{})) }
		c.call(0, replication.Caller{}).Acquire("60", "local")
		c.call(1, replication.Caller{}).Acquire("60", "relayed")
		ordinary().Acquire("60", "ordinary")
		ordinary().Expect("A 60 0 k", "E A not-ready k")
		c.call(2, replication.Caller{}).Acquire("60", "last")
		c.call(2, replication.Caller{}).Expect("A 60 0 k", "E A not-ready k")
	})
}

func TestRelayedConnectionThatDoesNotReadLeavesOthersWorking(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		c := startTrio(t, "async", nil)
		deaf, other := c.call(1, replication.Caller{}), c.call(1, replication.Caller{})
		deaf.Send(strings.Repeat("Q "+strings.Repeat("k", 1000)+"\n", 400) + "P")
		time.Sleep(6 * time.Second)
		other.Acquire("60", "k")
		if _, err := io.ReadAll(deaf.Conn); !errors.Is(err, net.ErrClosed) {
			t.Errorf("reading the stalled connection returned %v, want net.ErrClosed", err)
		}
	})
}

func TestDialActiveReportsAWrongSecretOnceForAllCallers(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		c := startTrio(t, "async", nil)
		c.nodes[1].settings.Cluster.Secrets = []string{"another secret than the peers'"}
		c.nodes[1].Reconfigure(c.nodes[1].settings)
		before := c.nodes[0].accepted.Load()
		var callers sync.WaitGroup
		for range 10 {
			callers.Go(func() {
				if _, err := c.nodes[1].DialActive(t.Context(), replication.Caller{}); err == nil || !strings.Contains(err.Error(), "the secrets differ") {
					t.Errorf("got %v, want an error about the secrets", err)
				}
			})
		}
		callers.Wait()
		if dials := c.nodes[0].accepted.Load() - before; dials != 1 {
			t.Errorf("the standby dialled %d times, want once", dials)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := c.nodes[1].DialActive(ctx, replication.Caller{}); err == nil || !strings.Contains(err.Error(), "the secrets differ") {
			t.Errorf("got %v for a retry at its deadline, want an error about the secrets", err)
		}
	})
}

func TestDialActiveFailsOnAStoppedSingleNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := runNode(t, replication.NewNode(), nil)
		if err := node.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if _, err := node.DialActive(t.Context(), replication.Caller{}); !errors.Is(err, replication.ErrStopped) {
			t.Errorf("got %v, want ErrStopped", err)
		}
	})
}

// An HTTP handler opens a connection for each request.
func BenchmarkDialActiveForOneRequest(b *testing.B) {
	node, reply := hosttest.StartedHost(b).Node, make([]byte, 256)
	caller, request := callerAt("192.0.2.1:1234"), []byte("Q key\n")
	b.ReportAllocs()
	for b.Loop() {
		conn, err := node.DialActive(b.Context(), caller)
		if err != nil {
			b.Fatal(err)
		}
		_, _ = conn.Write(request)
		if _, err := conn.Read(reply); err != nil {
			b.Fatal(err)
		}
		_ = conn.Close()
	}
}
