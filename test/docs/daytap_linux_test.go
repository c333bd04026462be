package docs

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/caddylock/caddylock/test/conformance/proxy"
)

// A tap records the lines between the day's clients and its nodes, because a reconnect shows nowhere else.
type tap struct {
	proxy.Network
	// addresses replaces the address of each node with that of its proxy.
	addresses *strings.Replacer
}

// nodeDir returns the folder that init has written for a node.
func (d *day) nodeDir(node string) string {
	return filepath.Join(d.dir, "nodes", strings.ReplaceAll(node, ":", "_"))
}

// startTap puts a proxy in front of each node, with the node's own certificate.
func (d *day) startTap() *tap {
	d.t.Helper()
	toNodes := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	toNodes.RootCAs.AppendCertsFromPEM([]byte(readFile(d.t, os.DirFS(d.dir), "ca/ca.pem")))
	tp := new(tap)
	tp.Fault = tp.keepOnTap
	tp.Logf = func(string, ...any) {}
	d.t.Cleanup(tp.Close)

	var pairs []string
	for i, node := range d.nodes {
		certificate, err := tls.LoadX509KeyPair(d.nodeDir(node)+"/node.pem", d.nodeDir(node)+"/node-key.pem")
		must(d.t, err)
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		must(d.t, err)
		d.t.Cleanup(func() { _ = listener.Close() })

		tp.Serve(listener, &tls.Config{Certificates: []tls.Certificate{certificate}}, i+1, func() (net.Conn, error) {
			return tls.Dial("tcp", node, toNodes)
		})
		pairs = append(pairs, node, listener.Addr().String())
	}
	tp.addresses = strings.NewReplacer(pairs...)
	return tp
}

// keepOnTap changes a reply that names a node, so that the client does not go around the tap.
func (tp *tap) keepOnTap(e proxy.Event) proxy.Action {
	if line := tp.addresses.Replace(e.Line); e.Kind == proxy.Received && line != e.Line {
		return proxy.Reply(line)
	}
	return nil
}

// checkTraffic fails if a client has used a second connection to a node. A hello alone is no use, because
// a client on a slow machine starts a spare dial.
func (d *day) checkTraffic() {
	type link struct {
		client string
		node   int
	}
	clients, lastLines := map[int]string{}, map[int]string{}
	inUse := map[link]int{}

	for _, e := range d.tap.Events() {
		switch {
		case e.Kind == proxy.Received:
			lastLines[e.Conn] = e.Line
		case e.Kind != proxy.Sent:
		case strings.HasPrefix(e.Line, "H"):
			clients[e.Conn] = strings.Fields(e.Line)[1]
		default:
			l := link{clients[e.Conn], e.Node}
			if earlier := inUse[l]; earlier != 0 && earlier != e.Conn {
				d.t.Errorf("%s reconnected to node %d after the reply %q", l.client, l.node, lastLines[earlier])
			}
			inUse[l] = e.Conn
		}
	}
	if len(inUse) == 0 {
		d.t.Error("no request has passed the tap")
	}
}
