package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

const handoffHelp = `Makes another node of the cluster active, and prints its address. Clients move to
that node and keep their locks and queue positions. It must reach the active node.

The role later fails back to the first node in peers. --for suspends failback to the
node that handed off.

` + cli.ExitHelp

const handoffExample = `
  caddylock handoff
  caddylock handoff --to lock-b.example.com:7301 --for 30m
  caddylock handoff --address unix//run/caddy/admin.sock`

func newHandoff(sys *cli.System, caddy *Caddy) *cobra.Command {
	h := &handoff{sys: sys}
	cmd := sys.Subcommand("handoff [flags]", "Makes another node of the cluster active", handoffHelp, handoffExample, h.run)
	flags := cmd.Flags()
	flags.StringVar(&h.to, "to", "", "the node to make active, as `host:port` from peers (default the best standby)")
	cli.WarnIfEmpty(cmd, "to")
	flags.Var(&cli.DurationValue{Value: &h.holdOff, Minimum: time.Millisecond}, "for", "how long to suspend failback to the node that hands off")
	h.admin = addAdminFlags(cmd, sys, caddy)
	return cmd
}

type handoff struct {
	sys     *cli.System
	admin   *adminClient
	to      string
	holdOff time.Duration
}

func (h *handoff) run(ctx context.Context, args []string) error {
	if len(args) > 0 {
		return cli.UsageErrorf("unexpected argument %q; name the node with --to", args[0])
	}
	if h.to != "" {
		to, err := cli.ParseAddress(h.to)
		if err != nil {
			return err
		}
		h.to = to
	}
	active, err := h.request(ctx, "/lock/handoff")
	if err != nil {
		return err
	}
	return h.sys.Print(printable(active) + " is active now\n")
}

// request posts to the route for a handoff or a drain, and returns the address of the active node.
func (h *handoff) request(ctx context.Context, path string) (active string, err error) {
	query := make(url.Values)
	if h.to != "" {
		query.Set("to", h.to)
	}
	if h.holdOff != 0 {
		query.Set("for", h.holdOff.String())
	}
	var answer struct {
		Active string `json:"active"`
	}
	doubt := fmt.Sprintf("the node may have handed off or been drained; '%s status' shows which node is active", h.sys.Name)
	if err := h.admin.change(ctx, http.MethodPost, path, query, &answer, doubt); err != nil {
		return "", err
	}
	if answer.Active == "" {
		return "", h.admin.badResponse(errors.New("the active node is missing"))
	}
	return answer.Active, nil
}
