//go:build linux

package chaos

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/testca"
	"github.com/caddylock/caddylock/test/workload"
)

// options configures all nodes. The times are short so that a round sees many role changes.
const options = `failure_timeout 2s
		heartbeat 100ms
		failback_delay 500ms
		replication async`

// clientHosts is the number of hosts for the well-behaved clients.
const clientHosts = 3

// testbed is a cluster with its network and certificates.
type testbed struct {
	tb      testing.TB
	cluster *clustertest.Cluster
	// clients holds the hosts of the callers, and rogueHost runs the misbehaving clients. All are
	// nil with -chaos.loopback.
	clients   [clientHosts]*clustertest.Host
	rogueHost *clustertest.Host
	trusted   []*testca.CA // The first issues the initial certificates.
	tls       *tls.Config
	// disks holds the data directories. They stay writable through it while a fault covers them.
	disks map[*clustertest.Node]*os.Root
	// tokens holds all tokens that the cluster has granted.
	tokens workload.Tokens
	// firstUsage is the usage of the idle nodes before the first round.
	firstUsage  usage
	replication string // the configured mode
	seed        uint64 // the seed of the current round
}

func newTestbed(tb testing.TB, network *clustertest.Network, size int, replication string) *testbed {
	tb.Helper()
	bed := &testbed{
		tb: tb, trusted: []*testca.CA{testca.New(), testca.New()}, replication: replication,
		disks: make(map[*clustertest.Node]*os.Root), tokens: make(workload.Tokens),
	}
	bed.tls = &tls.Config{
		RootCAs:      testca.Pool(bed.trusted...),
		Certificates: []tls.Certificate{bed.trusted[0].Issue("127.0.0.1")},
	}
	if network != nil {
		for i := range bed.clients {
			bed.clients[i] = network.NewHost()
		}
		bed.rogueHost = network.NewHost()
	}
	bed.cluster = clustertest.Start(tb, clustertest.Config{
		Size: size, Options: options, Network: network, Configure: bed.configure,
		Dial: func(addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			return bed.dial(ctx, nil, addr)
		},
	})
	bed.firstUsage = bed.idleUsage()
	return bed
}

// configure returns a node's Caddyfile. The first call also creates its certificates and disk.
func (bed *testbed) configure(n *clustertest.Node, base string) string {
	bed.tb.Helper()
	if _, err := os.Stat(n.Path("cert.pem")); err != nil {
		if err := testca.WriteRoots(n.Path("trusted.pem"), bed.trusted...); err != nil {
			bed.tb.Fatal(err)
		}
		bed.issueCertificate(n, bed.trusted[0])
		bed.createDisk(n)
	}
	return withMutualTLS(n, strings.Replace(base, "replication async", "replication "+bed.replication, 1))
}

// createDisk creates the node's data directory. If we have a mount namespace, that is a small tmpfs
// with room for a journal of 64 MiB, so that only a fault fills it.
func (bed *testbed) createDisk(n *clustertest.Node) {
	bed.tb.Helper()
	data := n.DataDir()
	if err := os.Mkdir(data, 0o700); err != nil {
		bed.tb.Fatal(err)
	}
	if bed.rogueHost != nil {
		if err := unix.Mount("chaos", data, "tmpfs", 0, "size=80m"); err != nil {
			bed.tb.Fatalf("mounting a node's disk: %v", err)
		}
		bed.tb.Cleanup(func() { _ = unix.Unmount(data, unix.MNT_DETACH) })
	}
	disk, err := os.OpenRoot(data)
	if err != nil {
		bed.tb.Fatal(err)
	}
	bed.disks[n] = disk
	bed.tb.Cleanup(func() { _ = disk.Close() })
}

// dial opens a TLS connection from a host, or from this process's namespace if from is nil.
func (bed *testbed) dial(ctx context.Context, from *clustertest.Host, addr string) (net.Conn, error) {
	conn, err := from.Dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	config := bed.tls.Clone()
	config.ServerName, _, _ = net.SplitHostPort(addr)
	tlsConn := tls.Client(conn, config)
	if err := tlsConn.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("TLS handshake with %s: %w", addr, err)
	}
	return tlsConn, nil
}

// dialAs opens a connection from the host of the given client.
func (bed *testbed) dialAs(ctx context.Context, client int, addr string) (net.Conn, error) {
	return bed.dial(ctx, bed.clients[client%len(bed.clients)], addr)
}

// load loads a configuration into n, even if it is unchanged.
func load(timeout time.Duration, n *clustertest.Node, config string) error {
	_, err := n.AdminRequest(timeout, http.MethodPost, "/load", config)
	return err
}

// reload loads the node's current Caddyfile again.
func (bed *testbed) reload(timeout time.Duration, n *clustertest.Node) error {
	text, err := os.ReadFile(n.Path("Caddyfile"))
	if err != nil {
		return err
	}
	return load(timeout, n, string(text))
}

// setReplication switches all nodes to a replication mode.
func (bed *testbed) setReplication(mode string) {
	bed.tb.Helper()
	if bed.replication == mode {
		return
	}
	bed.replication = mode
	for _, n := range bed.cluster.Nodes {
		n.Write(bed.cluster.Config(n, bed.cluster.Addrs()...))
		if err := bed.reload(clustertest.Timeout, n); err != nil {
			bed.tb.Fatal(err)
		}
	}
}

// startAll starts the stopped nodes, and waits until all answer. A node that started on a broken
// disk may have exited, or may be about to.
func (bed *testbed) startAll() {
	bed.tb.Helper()
	poll.UntilNil(bed.tb, func() error {
		startStopped(bed.cluster.Nodes)
		for _, n := range bed.cluster.Nodes {
			if _, err := n.AdminRequest(adminTimeout, http.MethodGet, "/lock/status", ""); err != nil {
				return fmt.Errorf("%s: %w", n.Addr, err)
			}
		}
		return nil
	})
}

// stalls counts the pauses and failed self-checks in the nodes' logs. A busy machine causes them
// even without a fault.
func (bed *testbed) stalls() (count int) {
	for _, n := range bed.cluster.Nodes {
		log := n.Log()
		count += strings.Count(log, `"event":"paused"`) + strings.Count(log, `"event":"own-address-silent"`)
	}
	return count
}
