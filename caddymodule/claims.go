package caddymodule

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/claim"
	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
)

// predecessorTimeout is how long a starting process waits for another to release its addresses. A
// new binary may start while the old one is still shutting down.
const predecessorTimeout = 5 * time.Second

// claimServers records the servers' addresses, and claims them if the configuration is about to
// start. Handler.Provision calls it. App.Start would be too late, because Caddy starts apps in
// random order, and layer4 may already have replaced another process's Unix socket or joined its
// port.
func (a *App) claimServers(servers []listeners.Server) error {
	for _, server := range servers {
		for _, addr := range server.Listen {
			a.addrs = append(a.addrs, claimable(addr)...)
		}
	}
	if !isStarting() {
		return nil
	}
	return a.claim(caddy.ActiveContext().Context != nil)
}

// claim claims the app's addresses. listening reports whether this process may already have open
// listeners.
func (a *App) claim(listening bool) error {
	release, err := a.takeAddresses(listening)
	if err != nil {
		a.claimErr = err
		return err
	}
	a.unclaim()
	a.releaseClaims = release
	return nil
}

// unclaim releases the app's claims, if it has any.
func (a *App) unclaim() {
	if a.releaseClaims != nil {
		a.releaseClaims()
		a.releaseClaims = nil
	}
}

func (a *App) takeAddresses(listening bool) (release func(), err error) {
	noWait, cancel := context.WithCancel(a.ctx)
	cancel()
	release, err = claim.Take(noWait, a.addrs, listening)
	taken, ok := errors.AsType[*claim.TakenError](err)
	if !ok {
		return release, err
	}
	a.settings.log.Warn("address is in use: waiting for the other process to stop",
		zap.String("event", "address-taken"), zap.String("listen", taken.Address), zap.Int("pid", taken.PID), zap.Duration("timeout", predecessorTimeout))
	ctx, cancel := context.WithTimeout(a.ctx, predecessorTimeout)
	defer cancel()
	return claim.Take(ctx, a.addrs, listening)
}

// claimable returns the addresses in addr that two processes could share by accident. That excludes
// port 0, abstract Unix sockets and inherited sockets.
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

// isStarting reports whether Caddy is provisioning a configuration to start it rather than to
// validate it. Only the call stack reveals this. If Caddy renames the function, App.Start still
// claims the addresses.
//
// Reliance: A private function of Caddy keeps its name on the call stack. See
// TestIsStartingDistinguishesValidation.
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
