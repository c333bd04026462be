package hosttest

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// ClusterNode is a node that has real links to its peers.
type ClusterNode struct {
	T       *testing.T
	Addr    string
	Peers   []string
	Options replication.Options
	Storage *memstorage.Storage
	Log     *zap.Logger
	Node    *replication.Node
	// Advertise is the node's name if that is not Addr.
	Advertise string
	// Journal is nil unless the test gives the node one. SmallJournal is World.SmallJournal.
	Journal      replication.JournalDir
	SmallJournal int64
	// LogTail is World.LogTail.
	LogTail int
	// Reboots counts the starts of the node's machine after its first.
	Reboots uint64
	// Go starts the goroutines of the node, unless it is nil.
	Go func(func())
	// Dial connects to peers. The default uses the cluster's network.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	network       network
	stopListening func()
	serving       sync.WaitGroup

	mu    sync.Mutex
	socks map[net.Conn]struct{}
}

// NewCluster returns nodes that are not started. Their timeouts suit a [Bubble], where they connect in
// memory. In real time they use TCP, and a test that allows no failover must raise FailureTimeout.
func NewCluster(t *testing.T, size int, change func(*replication.Options)) []*ClusterNode {
	options := replication.DefaultOptions()
	options.Heartbeat, options.FailureTimeout = 50*time.Millisecond, 500*time.Millisecond
	options.FailbackDelay = 200 * time.Millisecond
	if change != nil {
		change(&options)
	}
	nodes := make([]*ClusterNode, size)
	var peers []string
	for range nodes {
		peers = append(peers, ports.Free(t))
	}
	shared := newNetwork()
	for i := range nodes {
		nodes[i] = &ClusterNode{
			T: t, Addr: peers[i], Peers: peers, Options: options, Storage: new(memstorage.Storage), Log: zap.NewNop(),
			Dial: shared.dial, network: shared,
		}
	}
	t.Cleanup(func() {
		for _, n := range nodes {
			n.Kill()
		}
	})
	return nodes
}

// StartCluster starts all nodes and waits until the first is active and the others are in sync.
func StartCluster(t *testing.T, size int, change func(*replication.Options)) []*ClusterNode {
	t.Helper()
	nodes := NewCluster(t, size, change)
	for _, n := range nodes {
		n.Start()
	}
	AwaitSettled(t, nodes[0], nodes[1:]...)
	return nodes
}

func (n *ClusterNode) Settings() replication.Settings {
	log := n.Log
	if os.Getenv("CLUSTER_LOG") != "" {
		log = zaptest.NewLogger(n.T, zaptest.Level(zapcore.DebugLevel)).Named(n.Addr)
	}
	settings := replication.Settings{Options: n.Options, Storage: n.Storage, Journal: n.Journal, Log: log}
	settings.Cluster.Dial = n.Dial
	if n.Peers != nil {
		settings.Cluster = replication.Cluster{Advertise: cmp.Or(n.Advertise, n.Addr), Peers: n.Peers, Secrets: []string{"a secret of this test"}, Dial: n.Dial}
	}
	return settings
}

func (n *ClusterNode) Start() {
	n.T.Helper()
	time.Sleep(time.Millisecond) // A new Raft ID comes from the clock, so virtual time must pass between starts.
	world := RealWorld()
	world.SmallJournal, world.LogTail = n.SmallJournal, n.LogTail
	world.Runtime.Boot += n.Reboots
	if n.Go != nil {
		world.Runtime.Go = n.Go
	}
	n.Node = replication.NewNodeIn(world)
	n.socks = make(map[net.Conn]struct{})
	if err := n.Node.Start(context.Background(), n.Settings()); err != nil {
		n.T.Fatal(err)
	}
	stop, err := n.network.listen(n.Addr, n.Serve)
	if err != nil {
		n.T.Fatal(err)
	}
	n.stopListening = stop
}

// StartAlone starts a node that lacks the latest locks, and makes it serve without waiting for its peers.
func (n *ClusterNode) StartAlone() {
	n.T.Helper()
	n.Start()
	if _, err := n.Node.Recover(replication.RecoveryRequest{}); err != nil {
		n.T.Fatal(err)
	}
	AwaitSettled(n.T, n)
}

func (n *ClusterNode) Serve(sock net.Conn) {
	n.mu.Lock()
	n.socks[sock] = struct{}{}
	n.mu.Unlock()
	node := n.Node
	n.serving.Go(func() {
		_ = node.Serve(sock)
		sock.Close()
		n.mu.Lock()
		delete(n.socks, sock)
		n.mu.Unlock()
	})
}

// Stop shuts the node down gracefully.
func (n *ClusterNode) Stop() {
	n.T.Helper()
	n.StopWithin(stopTime())
}

// StopWithin is like stop, with another limit.
func (n *ClusterNode) StopWithin(limit time.Duration) {
	n.T.Helper()
	if err := n.TryStop(limit); err != nil {
		n.T.Error(err)
	}
}

// TryStop is like StopWithin, but returns the error of the stop.
func (n *ClusterNode) TryStop(limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	defer n.close()
	return n.Node.Shutdown(ctx)
}

// Kill simulates a crash of the node.
func (n *ClusterNode) Kill() {
	if n.Node == nil {
		return
	}
	n.Node.Kill()
	n.close()
}

func (n *ClusterNode) close() {
	if n.stopListening != nil { // nil after a failed start
		n.stopListening()
	}
	n.DropConns()
	n.serving.Wait()
	awaitIdle(n.T, n.Node)
	n.Node = nil
}

func (n *ClusterNode) Caller() *nodetest.Caller {
	n.T.Helper()
	sock, err := n.network.dial(context.Background(), n.Addr)
	if err != nil {
		n.T.Fatal(err)
	}
	return nodetest.NewCaller(n.T, sock)
}

// ClientDialer makes a client use the cluster's network.
func (n *ClusterNode) ClientDialer() client.Option {
	return client.WithDialer(func(ctx context.Context, _, addr string) (net.Conn, error) { return n.network.dial(ctx, addr) })
}

// DropConns closes all connections that the node has accepted.
func (n *ClusterNode) DropConns() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for sock := range n.socks {
		sock.Close()
	}
}

// AwaitSettled waits until active serves and all standbys are in sync.
func AwaitSettled(t *testing.T, active *ClusterNode, standbys ...*ClusterNode) {
	t.Helper()
	poll.Until(t, fmt.Sprintf("%s is active with %d in sync", active.Addr, len(standbys)), func() bool {
		s := active.Node.Status()
		for _, n := range standbys {
			if !slices.Contains(s.Synced, n.Addr) {
				return false
			}
		}
		return active.Node.Serving() && s.Active == active.Addr
	})
}

func NewLockClient(t *testing.T, nodes []*ClusterNode, options ...client.Option) *client.Client {
	t.Helper()
	c, err := client.New(nodes[0].Peers, append([]client.Option{nodes[0].ClientDialer()}, options...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}
