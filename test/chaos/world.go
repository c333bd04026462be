//go:build linux

package chaos

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/test/clustertest"
)

// options are those of all nodes. Times are short, so that much happens.
const options = `failure_timeout 2s
		heartbeat 100ms
		failback_delay 500ms
		replication async`

// clientHosts are where the clients are; one more is the strangers'.
const clientHosts = 3

// world is a cluster and what is around it.
type world struct {
	tb      testing.TB
	cluster *clustertest.Cluster
	// clients are hosts; nil on the loopback. strangers is where those connect from who
	// do no good.
	clients   []*clustertest.Host
	strangers *clustertest.Host
	trusted   []*authority // the first signs; the nodes trust all
	tls       *tls.Config
	sync      bool   // replication is
	seed      uint64 // that of the round
}

func newWorld(tb testing.TB, network *clustertest.Network) *world {
	tb.Helper()
	w := &world{tb: tb, trusted: []*authority{newAuthority(tb), newAuthority(tb)}}
	w.tls = clientConfig(w.trusted)
	if network != nil {
		for range clientHosts {
			w.clients = append(w.clients, network.NewHost())
		}
		w.strangers = network.NewHost()
	}
	w.cluster = clustertest.Start(tb, clustertest.Config{
		Options: options, Network: network, Configure: w.configure,
		Dial: func(addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			return w.dial(ctx, nil, addr)
		},
	})
	return w
}

// configure makes the files that a node needs when it is first configured.
func (w *world) configure(n *clustertest.Node, usual string) string {
	w.tb.Helper()
	if _, err := os.Stat(filepath.Join(n.Dir(), "cert.pem")); err != nil {
		w.trusted[0].write(n, "trusted.pem", "CERTIFICATE", w.trusted[0].cert.Raw, w.trusted[1].cert.Raw)
		w.trusted[0].certify(n)
		w.giveDisk(n)
	}
	if w.sync {
		usual = strings.Replace(usual, "replication async", "replication sync", 1)
	}
	return secure(n, usual)
}

// giveDisk gives a node a small disk of its own for its data, if this process may.
func (w *world) giveDisk(n *clustertest.Node) {
	w.tb.Helper()
	if w.strangers == nil {
		return
	}
	data := disk(n)
	if err := os.Mkdir(data, 0o700); err != nil {
		w.tb.Fatal(err)
	}
	if err := unix.Mount("chaos", data, "tmpfs", 0, "size=1m"); err != nil {
		w.tb.Fatal(fmt.Errorf("mounting a disk of a node: %w", err))
	}
	w.tb.Cleanup(func() { _ = unix.Unmount(data, unix.MNT_DETACH) })
}

// disk is where a node keeps its data.
func disk(n *clustertest.Node) string { return filepath.Join(n.Dir(), "caddy") }

// dial connects to a node with TLS, from a host or, if it is nil, from here.
func (w *world) dial(ctx context.Context, from *clustertest.Host, addr string) (net.Conn, error) {
	dial := new(net.Dialer).DialContext
	if from != nil {
		dial = from.Dial
	}
	conn, err := dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	config := w.tls.Clone()
	config.ServerName, _, _ = net.SplitHostPort(addr)
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("TLS handshake with %s: %w", addr, err)
	}
	return secured, nil
}

// dialAs connects one of the clients, from the host that it is on.
func (w *world) dialAs(ctx context.Context, client int, addr string) (net.Conn, error) {
	if w.clients == nil {
		return w.dial(ctx, nil, addr)
	}
	return w.dial(ctx, w.clients[client%len(w.clients)], addr)
}

// load has a node take a configuration, also if it has not changed.
func load(within time.Duration, n *clustertest.Node, config string) error {
	_, err := n.Ask(within, http.MethodPost, "/load", config)
	return err
}

// reload has a node take its own configuration again.
func (w *world) reload(within time.Duration, n *clustertest.Node) error {
	text, err := os.ReadFile(filepath.Join(n.Dir(), "Caddyfile"))
	if err != nil {
		return err
	}
	return load(within, n, string(text))
}

// replicate changes how nodes replicate.
func (w *world) replicate(sync bool) {
	w.tb.Helper()
	if w.sync == sync {
		return
	}
	w.sync = sync
	for _, n := range w.cluster.Nodes {
		n.Write(w.cluster.Config(n, w.cluster.Addrs()...))
		if err := w.reload(clustertest.Patience, n); err != nil {
			w.tb.Fatal(err)
		}
	}
}

// stalls counts how often nodes have said that they had no processor time, or did not
// answer themselves in time. On a machine that is busy with other things they do.
func (w *world) stalls() (times int) {
	w.tb.Helper()
	for _, n := range w.cluster.Nodes {
		log, err := os.ReadFile(filepath.Join(n.Dir(), "log"))
		if err != nil {
			w.tb.Fatal(err)
		}
		times += bytes.Count(log, []byte(`"event":"paused"`)) + bytes.Count(log, []byte(`"event":"own-address-silent"`))
	}
	return times
}
