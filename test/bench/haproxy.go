package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

var haproxy = &product{program: "haproxy", start: startHAProxy}

// haproxyConfig is a format for the address and the lines of the servers.
const haproxyConfig = `global
maxconn 256
listen bench
bind %s
mode http
balance leastconn
http-reuse always
monitor-uri /ready
timeout connect 5s
timeout client 5m
timeout server 1m
timeout queue 1m
%s
`

// haproxyFor returns an HAProxy that keeps the limit of each back end.
func haproxyFor(b *backEnds) setup {
	u := setup{name: fmt.Sprintf("one HAProxy, `maxconn %d`", b.limit), product: haproxy}
	for i, addr := range b.addrs() {
		u.options = append(u.options, fmt.Sprintf("server s%d %s maxconn %d", i, addr, b.limit))
	}
	return u
}

func startHAProxy(ctx context.Context, v *service) error {
	file := filepath.Join(v.dir, "haproxy.cfg")
	if err := os.WriteFile(file, fmt.Appendf(nil, haproxyConfig, v.addrs[0], strings.Join(v.options, "\n")), 0o600); err != nil {
		return err
	}
	if err := v.run(exec.Command(v.executable, "-db", "-f", file)); err != nil {
		return err
	}
	return v.awaitReply(ctx, "GET /ready HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", "HTTP/1.1 200")
}
