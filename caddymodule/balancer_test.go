package caddymodule

import (
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// balancerRoutes returns the manual's routes for a load balancer at ip.
func balancerRoutes(t *testing.T, ip string) string {
	t.Helper()
	const page = "../docs/operate/listeners.md"
	for _, s := range markdownSnippets(page, readFile(t, page)) {
		if strings.Contains(s.text, "proxy_protocol") {
			return regexp.MustCompile(`\b10\.[0-9./ ]+`).ReplaceAllString(s.text, ip+"/32")
		}
	}
	t.Fatalf("%s has no routes with proxy_protocol", page)
	return ""
}

func TestDocumentedBalancerRoutesReportEachClientsAddress(t *testing.T) {
	for name, c := range map[string]struct{ balancer, first, want string }{
		"through the balancer": {"127.0.0.1", proxyHeader, "192.0.2.1:"},
		"directly, as a node":  {"192.0.2.9", "", "127.0.0.1:"},
	} {
		for transport, handlers := range map[string]string{"plain": "lock", "TLS": "lock_guard\ntls\nlock"} {
			t.Run(name+"/"+transport, func(t *testing.T) {
				addr := ports.Free(t)
				routes := strings.Replace(balancerRoutes(t, c.balancer), "\tlock\n", handlers+"\n", 1)
				config := runRoutes(t, newAuthority(t), addr, "", routes)
				var conn net.Conn = sendFirst(t, addr, c.first)
				if transport == "TLS" {
					conn = beginTLS(conn, config)
				}
				nodetest.NewCaller(t, conn).Acquire("60", "balanced")
				if lock, _, _ := currentNode().Lock("balanced"); !strings.HasPrefix(lock.Holder.Addr, c.want) {
					t.Errorf("got the holder's address %q, want %s and a port", lock.Holder.Addr, c.want)
				}
			})
		}
	}
}

func TestDocumentedBalancerRoutesTrustNoOtherHeader(t *testing.T) {
	addr := ports.Free(t)
	runRoutes(t, newAuthority(t), addr, "", balancerRoutes(t, "192.0.2.9"))
	nodetest.NewCaller(t, sendFirst(t, addr, proxyHeader+"P\n")).ExpectLines("E malformed")
}
