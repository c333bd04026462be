package caddymodule

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/claim"
)

// predecessorTimeout is how long a process that starts waits for another one to give up its
// addresses: a new binary may be started while the old one still stops.
const predecessorTimeout = 5 * time.Second

// claimFor notes where servers serve locks, for the Provision of a handler, and claims these
// addresses if the configuration is going to be started. Start would be late: Caddy starts
// apps in random order, so layer4 could have replaced the Unix socket of another process,
// or listen beside it.
func (a *App) claimFor(servers []lockServer) error {
	for _, server := range servers {
		for _, addr := range server.listen {
			a.addrs = append(a.addrs, claimable(addr)...)
		}
	}
	if !isStarting() {
		return nil
	}
	return a.claim(caddy.ActiveContext().Context != nil)
}

// claim makes this process the one that serves locks at the addresses of the app. listens
// reports whether this process may have open listeners, of a configuration that runs.
func (a *App) claim(listens bool) error {
	release, err := a.takeAddresses(listens)
	if err != nil {
		a.refusal = err
		return err
	}
	a.unclaim()
	a.release = release
	return nil
}

// unclaim lets other processes have the addresses.
func (a *App) unclaim() {
	if a.release != nil {
		a.release()
		a.release = nil
	}
}

func (a *App) takeAddresses(listens bool) (release func(), err error) {
	atOnce, cancel := context.WithCancel(a.ctx)
	cancel()
	release, err = claim.Take(atOnce, a.addrs, listens)
	taken, is := errors.AsType[*claim.TakenError](err)
	if !is {
		return release, err
	}
	a.settings.log.Warn("address is in use: waiting for the other process to stop",
		zap.String("event", "address-taken"), zap.String("listen", taken.Address), zap.Int("pid", taken.PID), zap.Duration("timeout", predecessorTimeout))
	ctx, cancel := context.WithTimeout(a.ctx, predecessorTimeout)
	defer cancel()
	return claim.Take(ctx, a.addrs, listens)
}

// claimable returns what processes can share of a listener's address. Without a port they
// cannot: the system chooses a free one. An abstract Unix socket belongs to one process, and
// a socket that was inherited to those that were given it.
func claimable(addr caddy.NetworkAddress) (addrs []claim.Address) {
	switch addr.Network {
	case "unix", "unixpacket":
		path, _, _ := strings.Cut(addr.Host, "|")
		if !strings.HasPrefix(path, "@") {
			addrs = append(addrs, claim.Address{Network: "unix", Address: path})
		}
	case "tcp", "tcp4", "tcp6":
		for _, one := range addr.Expand() {
			if one.StartPort != 0 {
				addrs = append(addrs, claim.Address{Network: one.Network, Address: one.JoinHostPort(0)})
			}
		}
	}
	return addrs
}

// isStarting reports whether Caddy provisions a configuration in order to start it. It also
// provisions what it only validates, and nothing but its call stack tells which it is. If
// another release of Caddy has other names there, addresses are claimed by Start.
func isStarting() bool {
	callers := make([]uintptr, 512)
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
	for {
		frame, more := frames.Next()
		if strings.HasSuffix(frame.Function, "/caddy/v2.unsyncedDecodeAndRun") {
			return true
		}
		if !more {
			return false
		}
	}
}
