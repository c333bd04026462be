package operator

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

const (
	defaultDrainWait = 30 * time.Second
	defaultDrainFor  = 5 * time.Minute
	// The pause between attempts doubles from minDrainBackoff to maxDrainBackoff, because Caddy
	// logs an error for each failed attempt.
	minDrainBackoff = 200 * time.Millisecond
	maxDrainBackoff = 3 * time.Second
)

const drainHelp = `Prepares a node for being stopped, and returns once it is a standby. An active node
waits for a standby to be in sync and then hands off, as with "caddylock handoff".
In a quorum, it first waits until the other voters in sync are a majority.
A single node is always ready, because it restores its locks at the next start.

For the time of --for, the node takes the active role only in a failover or if no
other node can, and then hands it on. That outlasts a restart of any one node.
Without --for, an earlier and longer drain stays. --for 1ms ends a drain.

A node also hands off when it is stopped, but then it waits only briefly for a
standby that is catching up. Use drain in rolling restarts and container stop hooks.

` + cli.ExitHelp

const drainExample = `
  caddylock drain && systemctl restart caddylock
  caddylock drain --for 2h --wait 1m`

func newDrain(sys *cli.System, caddy *Caddy) *cobra.Command {
	d := &drain{handoff: handoff{sys: sys, holdOff: defaultDrainFor}, wait: defaultDrainWait}
	cmd := sys.Subcommand("drain [flags]", "Prepares a node for being stopped", drainHelp, drainExample, d.run)
	flags := cmd.Flags()
	flags.Var(&cli.DurationValue{Value: &d.holdOff, Minimum: time.Millisecond}, "for", "how long to suspend failback to this node")
	flags.Var(&cli.DurationValue{Value: &d.wait}, "wait", "how long to wait for a standby that can take over")
	d.admin, d.hasFor = addAdminFlags(cmd, sys, caddy), func() bool { return flags.Changed("for") }
	return cmd
}

type drain struct {
	handoff
	wait time.Duration
	// hasFor reports whether the operator has given --for.
	hasFor func() bool
}

func (d *drain) run(ctx context.Context, args []string) error {
	if len(args) > 0 {
		return cli.UsageErrorf("unexpected argument %q; select the node with --address", args[0])
	}
	if err := d.admin.requireOneNode(); err != nil {
		return err
	}
	for deadline, pause := time.Now().Add(d.wait), minDrainBackoff; ; pause = min(2*pause, maxDrainBackoff) {
		message, err := d.try(ctx)
		if err == nil {
			return newScreen(d.sys).print(message + "\n")
		}
		if cli.ExitCode(err) != cli.ExitRefused || cli.Wraps[deniedError](err) || time.Now().After(deadline) {
			return err
		}
		if !sleep(ctx, pause) {
			return context.Cause(ctx)
		}
	}
}

// try makes one attempt to drain the node, and returns the message to print on success.
func (d *drain) try(ctx context.Context) (message string, err error) {
	var state adminapi.Status
	if err := d.admin.get(ctx, "/lock/status", nil, &state); err != nil {
		return "", err
	}
	if state.Node == "" {
		return "this node has no peers; it restores its locks at the next start", nil
	}
	if err := checkMajorityWithout(&state); err != nil {
		return "", err
	}
	for _, p := range state.Peers {
		if p.This && !d.hasFor() {
			d.holdOff = max(d.holdOff, time.Duration(p.HeldOff).Truncate(time.Second))
		}
	}
	var active string
	switch {
	case state.Role == "starting":
		return "", cli.ExitErrorf(cli.ExitRefused, "%s has not joined the cluster yet; see '%s status'", state.Node, d.sys.Name)
	case state.Role != "standby" || state.Active == "":
		active, err = d.request(ctx, "/lock/handoff")
	default:
		active, err = d.request(ctx, "/lock/drain")
	}
	if err != nil {
		return "", err
	}
	return printable(active) + " is active", nil
}

// sleep waits for d. It returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// checkMajorityWithout returns an error if the node's quorum would stop serving without it, and
// waiting for another voter can change that.
func checkMajorityWithout(state *adminapi.Status) error {
	q := state.Quorum
	if q == nil || !q.Majority || q.Voters <= q.Needed {
		return nil
	}
	var missing []string
	for _, p := range state.Peers {
		if p.This && !p.Voter {
			return nil
		}
		if !p.This && (!p.Voter || !p.Synced) {
			missing = append(missing, printable(p.Address))
		}
	}
	if len(state.Peers)-1-len(missing) >= q.Needed || len(missing) == 0 {
		return nil
	}
	return cli.ExitErrorf(cli.ExitRefused, "the quorum would lose its majority without %s; first get %s back in sync",
		printable(state.Node), strings.Join(missing, " or "))
}
