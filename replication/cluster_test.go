package replication

import (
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
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// clusterNode is a node that listens on a loopback port and has real links to its peers.
type clusterNode struct {
	t        *testing.T
	addr     string
	peers    []string
	options  Options
	storage  *fakeStorage
	log      *zap.Logger
	node     *Node
	listener net.Listener
	serving  sync.WaitGroup
	// journal is nil unless the test gives the node one. smallJournal is World.SmallJournal.
	journal      JournalDir
	smallJournal int64
	// old is World.Old, and logTail World.LogTail.
	old     bool
	logTail int
	// dial connects to peers. If it is nil, the node uses TCP.
	dial func(ctx context.Context, addr string) (net.Conn, error)

	mu    sync.Mutex
	socks map[net.Conn]struct{}
}

// newCluster returns nodes that are not started.
func newCluster(t *testing.T, size int, change func(*Options)) []*clusterNode {
	options := DefaultOptions()
	options.Heartbeat, options.FailureTimeout = 50*time.Millisecond, 500*time.Millisecond
	options.FailbackDelay = 200 * time.Millisecond
	if change != nil {
		change(&options)
	}
	nodes := make([]*clusterNode, size)
	var peers []string
	for range nodes {
		peers = append(peers, ports.Free(t))
	}
	for i := range nodes {
		nodes[i] = &clusterNode{t: t, addr: peers[i], peers: peers, options: options, storage: newFakeStorage(), log: zap.NewNop()}
	}
	t.Cleanup(func() {
		for _, n := range nodes {
			n.kill()
		}
	})
	return nodes
}

// startCluster starts all nodes and waits until the first is active and the others are in sync.
func startCluster(t *testing.T, size int, change func(*Options)) []*clusterNode {
	t.Helper()
	nodes := newCluster(t, size, change)
	for _, n := range nodes {
		n.start()
	}
	awaitSettled(t, nodes[0], nodes[1:]...)
	return nodes
}

func (n *clusterNode) settings() Settings {
	log := n.log
	if os.Getenv("CLUSTER_LOG") != "" {
		log = zaptest.NewLogger(n.t, zaptest.Level(zapcore.DebugLevel)).Named(n.addr)
	}
	settings := Settings{Options: n.options, Storage: n.storage, Journal: n.journal, Log: log}
	if n.peers != nil {
		settings.Cluster = Cluster{Advertise: n.addr, Peers: n.peers, Secrets: []string{"a secret of this test"}, Dial: n.dial}
	}
	return settings
}

func (n *clusterNode) start() {
	n.t.Helper()
	world := realWorld()
	world.Old, world.SmallJournal, world.LogTail = n.old, n.smallJournal, n.logTail
	n.node = NewNodeIn(world)
	n.socks = make(map[net.Conn]struct{})
	if err := n.node.Start(context.Background(), n.settings()); err != nil {
		n.t.Fatal(err)
	}
	var err error
	if n.listener, err = net.Listen("tcp", n.addr); err != nil {
		n.t.Fatal(err)
	}
	listener := n.listener
	n.serving.Go(func() {
		for sock, err := listener.Accept(); err == nil; sock, err = listener.Accept() {
			n.serve(sock)
		}
	})
}

func (n *clusterNode) serve(sock net.Conn) {
	n.mu.Lock()
	n.socks[sock] = struct{}{}
	n.mu.Unlock()
	node := n.node
	n.serving.Go(func() {
		_ = node.Serve(sock)
		sock.Close()
		n.mu.Lock()
		delete(n.socks, sock)
		n.mu.Unlock()
	})
}

// stop shuts the node down gracefully.
func (n *clusterNode) stop() {
	n.t.Helper()
	n.stopWithin(5 * time.Second)
}

// stopWithin is like stop, with another limit.
func (n *clusterNode) stopWithin(limit time.Duration) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if err := n.node.Shutdown(ctx); err != nil {
		n.t.Error(err)
	}
	n.close()
}

// kill simulates a crash of the node.
func (n *clusterNode) kill() {
	if n.node == nil {
		return
	}
	n.node.Kill()
	n.close()
}

func (n *clusterNode) close() {
	if n.listener != nil { // nil after a failed start
		n.listener.Close()
	}
	n.dropConns()
	n.serving.Wait()
	awaitIdle(n.t, n.node)
	n.node = nil
}

func (n *clusterNode) caller() *nodetest.Caller {
	return nodetest.NewCaller(n.t, nodetest.DialTCP(n.t, n.addr))
}

// dropConns closes all connections that the node has accepted.
func (n *clusterNode) dropConns() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for sock := range n.socks {
		sock.Close()
	}
}

// awaitSettled waits until active serves and all standbys are in sync.
func awaitSettled(t *testing.T, active *clusterNode, standbys ...*clusterNode) {
	t.Helper()
	nodetest.Eventually(t, fmt.Sprintf("%s is active with %d in sync", active.addr, len(standbys)), func() bool {
		s := active.node.Status()
		for _, n := range standbys {
			if !slices.Contains(s.Synced, n.addr) {
				return false
			}
		}
		return active.node.Serving() && s.Active == active.addr
	})
}

func newLockClient(t *testing.T, nodes []*clusterNode, options ...client.Option) *client.Client {
	t.Helper()
	c, err := client.New(nodes[0].peers, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

func TestHighestPriorityBecomesActive(t *testing.T) {
	t.Parallel()
	startCluster(t, 3, nil)
}

func TestLockSurvivesFailover(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	c := newLockClient(t, nodes)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	lock, err := c.Acquire(ctx, "k")
	if err != nil {
		t.Fatal(err)
	}
	nodetest.Eventually(t, "the standby has the lock", func() bool { return nodes[1].node.Status().Position.Number > 0 })
	nodes[0].kill()
	awaitSettled(t, nodes[1], nodes[2])
	if _, err := c.TryAcquire(ctx, "k"); err == nil {
		t.Error("a held key was granted after a failover")
	}
	if err := lock.Release(ctx); err != nil {
		t.Errorf("releasing after a failover: %v", err)
	}
	next, err := c.Acquire(ctx, "k")
	if err != nil || next.Token() <= lock.Token() {
		t.Errorf("next acquire: got %v, %v; want a greater token", next, err)
	}
}

func TestPlannedStopHandsOff(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 2, nil)
	c := newLockClient(t, nodes)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	lock, err := c.Acquire(ctx, "k")
	if err != nil {
		t.Fatal(err)
	}
	nodes[0].stop()
	awaitSettled(t, nodes[1])
	if err := lock.Release(ctx); err != nil {
		t.Errorf("releasing after a handoff: %v", err)
	}
	nodes[0].start()
	awaitSettled(t, nodes[0], nodes[1])
	if _, err := c.Acquire(ctx, "k"); err != nil {
		t.Error(err)
	}
}

func TestPlannedStopIsNotLoggedAsFailure(t *testing.T) {
	t.Parallel()
	// A busy machine must not make a node seem dead before it stops.
	nodes := newCluster(t, 2, func(o *Options) { o.FailureTimeout = time.Minute })
	core, logs := observer.New(zapcore.InfoLevel)
	nodes[0].log = zap.New(core)
	for _, n := range nodes {
		n.start()
	}
	for range 5 {
		awaitSettled(t, nodes[0], nodes[1])
		logs.TakeAll()
		nodes[1].stop()
		nodetest.Eventually(t, "the active node notices the stop", func() bool { return logs.FilterMessageSnippet("a peer ").Len() > 0 })
		if logs.FilterMessage("a peer has stopped").Len() != 1 {
			t.Errorf("got log %v, want one line about a stopped peer", logs.All())
		}
		nodes[1].start()
	}
}

func TestPeersConnectDespiteConnectionLimit(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 2, func(o *Options) { o.MaxConnections = 1 })
	nodes[0].start()
	awaitSettled(t, nodes[0])
	a := &batchClient{t: t, id: "a-client-of-this-test"}
	a.connect(nodes[0])
	nodes[1].start()
	awaitSettled(t, nodes[0], nodes[1])
	a.catchUp()
}

// A node whose peers were removed from its configuration serves alone. Nodes that still list it
// learn the reason.
func TestNodeThatLeftClusterRejectsFormerPeers(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 2, nil)
	a, b := nodes[0], nodes[1]
	var logs [2]*observer.ObservedLogs
	for i, n := range nodes {
		var core, observed = observer.New(zap.InfoLevel)
		n.log, logs[i] = zap.New(core), observed
		n.start()
	}
	awaitSettled(t, a, b)
	settings := a.settings()
	settings.Cluster = Cluster{}
	a.node.Reconfigure(settings)
	nodetest.Eventually(t, "both nodes serve", func() bool { return a.node.Serving() && b.node.Serving() })
	nodetest.Eventually(t, "the former peer logs the rejection", func() bool {
		return logs[1].FilterMessage("a peer rejected this node: this node is not in its peers list").Len() == 1
	})
	nodetest.Eventually(t, "the former peer logs that it is alone", func() bool {
		return logs[1].FilterMessageSnippet("no peer is reachable").Len() == 1
	})
	if n := logs[0].FilterMessageSnippet("at its own address").Len(); n != 0 {
		t.Errorf("got %d self-check warnings from a node without an address, want 0", n)
	}
}
