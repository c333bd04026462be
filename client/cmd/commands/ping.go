package commands

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/internal/lookup"
	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/internal/neterr"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

const pingHelp = `Prints the role of each lock server in --addr: "ADDR active", "ADDR standby
active=…", or "ADDR not-ready" if it knows no active node. It needs neither an admin
endpoint nor an access token. Without an address and TLS settings, it asks this
machine's node, with or without TLS, and does not verify its certificate.

It also serves as a health check:

  caddylock ping          liveness: passes even while the server starts, stops or has too many connections
  caddylock ping --ready  readiness: passes on the active node, and on a standby that is in sync with it. In a quorum, the standby must also be a voter

The exit code is 69 if at least one server fails. With --ready, it is also 69 if
several servers grant locks.

` + cli.ExitHelp

const pingExample = `
  caddylock ping
  caddylock ping --addr lock-a:7301,lock-b:7301,lock-c:7301
  caddylock ping --ready --unavailable-after 2s`

func newPing(sys *cli.System) *cobra.Command {
	p := &ping{sys: sys}
	cmd := sys.Subcommand("ping [flags]", "Checks that lock servers respond, and prints their roles", pingHelp, pingExample, p.run)
	cmd.Flags().BoolVar(&p.ready, "ready", false, "also fail unless a server is active or in sync")
	p.connection = addConnectionFlags(cmd, sys)
	return cmd
}

type ping struct {
	sys        *cli.System
	connection *connection
	ready      bool
}

func (p *ping) run(ctx context.Context, args []string) error {
	if len(args) != 0 {
		return cli.UsageErrorf("unexpected argument %q; name servers with --addr", args[0])
	}
	addrs, config, err := p.connection.resolve()
	if err != nil {
		return err
	}
	states := make([]serverState, len(addrs))
	failures := make([]error, len(addrs))
	var probes sync.WaitGroup
	for i, addr := range addrs {
		probes.Go(func() { states[i], failures[i] = p.settledState(ctx, addr, config) })
	}
	probes.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for i, addr := range addrs {
		if failures[i] != nil {
			failures[i] = fmt.Errorf("%s: %w", addr, failures[i])
			continue
		}
		if err := p.sys.Print(fmt.Sprintln(addr, states[i])); err != nil {
			return err
		}
		if p.ready {
			failures[i] = states[i].checkReady(addr)
		}
	}
	switch err := p.checkOneActive(ctx, addrs, states, config); {
	case err != nil && p.ready:
		failures = append(failures, err)
	case err != nil: // A restart would mend nothing, so the servers count as alive.
		p.sys.PrintStderr("warning: " + err.Error())
	}
	if err := errors.Join(failures...); err != nil {
		return cli.WithCode(cli.ExitUnavailable, err)
	}
	return nil
}

// serverState is a server's reply to a ping. The zero value means alive but not ready.
type serverState struct {
	role wire.Role
	// active is the address of the active node, if this one is a standby.
	active string
	// behind reports whether the server said that it is not in sync.
	behind bool
	// doubt is set if the server grants nothing because it may have lost locks.
	doubt wire.Doubt
}

func (s serverState) checkReady(addr string) error {
	switch {
	case s.doubt > 0:
		return fmt.Errorf("%s: %w", addr, s.doubt)
	case s.role == 0:
		return fmt.Errorf("%s is not ready; see 'caddylock status' on that node if that lasts", addr)
	case s.behind && s.role == wire.RoleActive:
		return fmt.Errorf("%s is not ready: it is active, but grants no locks; 'caddylock status' says why", addr)
	case s.behind:
		return fmt.Errorf("%s is not ready: it is not in sync, or not a voter of its quorum; see 'caddylock status' if that lasts", addr)
	}
	return nil
}

func (s serverState) String() string {
	switch s.role {
	case wire.RoleActive:
		return "active"
	case wire.RoleStandby:
		return "standby active=" + s.active
	}
	return "not-ready"
}

// A handoff leaves a node without a role, or out of sync, for a moment. So --ready asks such a node again, after
// pauses that double from firstReadyPause. Together they stay within readyPatience, which is less than the
// second that Kubernetes gives a probe by default.
const (
	firstReadyPause = 40 * time.Millisecond
	readyPatience   = 700 * time.Millisecond
)

// settledState is like probe, but waits out a handoff if --ready is set.
func (p *ping) settledState(ctx context.Context, addr string, config *tls.Config) (serverState, error) {
	left := min(readyPatience, p.connection.unavailableAfter)
	for pause := firstReadyPause; ; pause *= 2 {
		state, err := p.probe(ctx, addr, config)
		if err != nil || !p.ready || state.checkReady(addr) == nil || left < pause {
			return state, err
		}
		select {
		case <-ctx.Done():
			return state, nil
		case <-time.After(pause):
			left -= pause
		}
	}
}

// probe queries one server, with a timeout.
func (p *ping) probe(ctx context.Context, addr string, config *tls.Config) (serverState, error) {
	timeout := cmp.Or(p.connection.unavailableAfter, dialTimeout) // 0 means a single attempt.
	grace := lookup.Grace
	if p.connection.limitsPatience() {
		grace = 0
	}
	ctx, lookedUp, cancel := lookup.WithTimeout(ctx, timeout, grace, fmt.Errorf("no answer within %s", durations.Text(timeout)))
	defer cancel()

	dialer := lookup.Dialer(lookedUp)
	state, err := p.exchange(ctx, dialer, addr, config)
	if config == nil && isDisconnect(err) && p.asksOwnNode() {
		// A ping carries no secret, and the attempt in plain text has not verified the server either.
		config = &tls.Config{InsecureSkipVerify: true} // #nosec G402
		state, err = p.exchange(ctx, dialer, addr, config)
	}
	if err != nil && ctx.Err() != nil {
		return serverState{}, context.Cause(ctx)
	}
	return state, explainTLS(err, config)
}

// asksOwnNode reports whether the user has said neither where nor how to connect.
func (p *ping) asksOwnNode() bool {
	return len(p.connection.addrs) == 0 && p.sys.Getenv("LOCK_ADDR") == "" && !p.connection.source().TLSChosen()
}

func (p *ping) exchange(ctx context.Context, dialer *net.Dialer, addr string, config *tls.Config) (serverState, error) {
	conn, err := dialOne(ctx, dialer, addr, config)
	if err != nil {
		return serverState{}, err
	}
	p.connection.logger().Debug("connected to a lock server", "addr", addr, "remote", conn.RemoteAddr())
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	requests := "H " + rand.Text() + " 1\n"
	if p.ready {
		requests += "K#2 0 can facts details\nK#1 0 ready -\n"
	}
	if _, err := io.WriteString(conn, requests+"P\n"); err != nil {
		return serverState{}, fmt.Errorf("sending the ping: %w", err)
	}
	state, err := readState(bufio.NewReaderSize(conn, wire.MaxLine))
	if err != nil {
		return serverState{}, fmt.Errorf("waiting for an answer: %w", err)
	}
	return state, nil
}

func dialOne(ctx context.Context, dialer *net.Dialer, addr string, config *tls.Config) (net.Conn, error) {
	network, address := input.SplitNetwork(addr)
	if config == nil {
		return dialer.DialContext(ctx, network, address)
	}
	return (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext(ctx, network, address)
}

// readState reads the replies up to the one to P. A server that is not accepting clients sends an
// error instead and closes the connection.
func readState(lines *bufio.Reader) (state serverState, err error) {
	for want := wire.KindHello; ; {
		line, err := lines.ReadSlice('\n')
		if err != nil {
			return serverState{}, err
		}
		var r wire.Reply
		if err := wire.ParseReply(line[:len(line)-1], &r); err != nil {
			return serverState{}, err
		}
		switch {
		case r.Tag != 0:
			state.behind = r.Code == wire.CodeNotReady
			if r.Details != nil {
				state.doubt = r.Details.Doubt
			}
		case r.Kind == wire.KindMoved && r.Op == 0: // A notice may come at any time.
		case r.Kind == wire.KindError:
			return serverState{}, nil
		case r.Kind != want:
			return serverState{}, fmt.Errorf("unexpected reply: got %q, want %c", line, want)
		case want == wire.KindPong:
			return state, nil
		default:
			if want = wire.KindPong; r.Role == wire.RoleActive || string(r.Active) != "?" {
				state = serverState{role: r.Role, active: string(r.Active)}
			}
		}
	}
}

func isDisconnect(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || neterr.IsReset(err)
}

// explainTLS adds a hint to errors that suggest that only one side uses TLS.
func explainTLS(err error, config *tls.Config) error {
	disconnected := isDisconnect(err)
	switch {
	case cli.Wraps[tls.RecordHeaderError](err):
		return fmt.Errorf("%w; the server does not speak TLS: use --tls=false", err)
	case disconnected && config == nil:
		return fmt.Errorf("%w; the server may expect TLS: use --tls", err)
	case disconnected:
		return fmt.Errorf("%w; the server may not speak TLS", err)
	}
	return err
}
