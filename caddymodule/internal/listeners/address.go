package listeners

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"github.com/mholt/caddy-l4/layer4"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// CheckPort rejects an address without a port, for which the system would pick a new port at every
// start. An explicit port 0 or a UDP address only causes a warning.
func CheckPort(ctx caddy.Context, server Server, log *zap.Logger) error {
	for _, module := range ctx.Modules() {
		app, ok := module.(*layer4.App)
		if !ok || server.App != "layer4" {
			continue
		}
		for _, text := range app.Servers[server.Name].Listen {
			network, host, port, err := caddy.SplitNetworkAddress(caddy.NewReplacer().ReplaceAll(text, ""))
			if err != nil || caddy.IsUnixNetwork(network) || caddy.IsFdNetwork(network) {
				continue
			}
			if port == "" {
				return fmt.Errorf("the layer4 address '%s' has no port (or a variable for it is empty); write '%s', where clients look for locks", text, withPort(network, host))
			}
			if strings.HasPrefix(network, "udp") {
				log.Warn("locks are not served over UDP; listen on tcp or unix",
					zap.String("event", "udp-not-served"), zap.String("listen", text))
			}
			if port == "0" {
				log.Warn("serving locks on a random port that clients cannot know; set a port such as 7301",
					zap.String("event", "random-port"), zap.String("listen", text))
			}
		}
	}
	return nil
}

// withPort suggests a correction for an address without a port.
func withPort(network, host string) string {
	if _, err := strconv.ParseUint(host, 10, 16); err == nil {
		return caddy.JoinNetworkAddress(network, "", host)
	}
	return caddy.JoinNetworkAddress(network, host, input.DefaultPort)
}

// IsReachable reports whether other machines can connect to an address.
func IsReachable(addr caddy.NetworkAddress) bool {
	return !addr.IsUnixNetwork() && !addr.IsFdNetwork() && input.IsElsewhere(addr.JoinHostPort(0))
}
