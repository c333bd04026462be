package operator

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/envfile"
	"github.com/caddylock/caddylock/internal/adminapi"
)

const mayHelp = `Tests whether the access rules allow an operation, and prints the deciding rule. It
changes nothing. CLIENT is a name in the rules, or "anonymous". OPERATION is acquire,
keep, release or query.

acquire refers to an exclusive lock, unless you add --shared or --limit.
keep and release refer to the client's own lock, unless --holder names another client.

It asks a running node. With --config it reads the rules from a
file instead, and ignores the access tokens in it.

The exit code is 0 for yes, and 1 for no. Only operators with 'allow look *' may ask.

` + cli.ExitHelp

const mayExample = `
  caddylock may team-a acquire deploy/prod
  caddylock may team-a acquire pools/encoders --limit 5
  caddylock may team-a release deploy/prod --holder team-b
  caddylock may anonymous query deploy/prod --config Caddyfile`

func newMay(sys *cli.System, caddy *Caddy) *cobra.Command {
	m := &may{sys: sys, admin: &adminClient{sys: sys, caddy: caddy, timeout: defaultAdminTimeout}}
	cmd := sys.Subcommand("may CLIENT OPERATION KEY [flags]", "Tests whether the access rules allow an operation", mayHelp, mayExample, m.run)
	flags := cmd.Flags()
	flags.StringVar(&m.holder, "holder", "", "`client` that holds the lock to keep or release (default CLIENT)")
	cli.WarnIfEmpty(cmd, "holder")
	flags.BoolVar(&m.shared, "shared", false, "test the acquire of a shared lock")
	flags.StringVar(&m.limit, "limit", "", "test an acquire with a limit of `N` holders")
	flags.BoolVar(&m.json, "json", false, "print a JSON object")
	envfile.AddFlag(flags)
	flags.StringVar(&m.admin.address, "address", "", addressUsage)
	flags.StringVarP(&m.config, "config", "c", "", "configuration `file` to take the rules from, instead of a running node")
	flags.StringVarP(&m.adapter, "adapter", "a", "", "`name` of the config adapter to apply to --config")
	cmd.ValidArgsFunction = m.complete
	return cmd
}

type may struct {
	sys             *cli.System
	admin           *adminClient
	config, adapter string
	holder, limit   string
	shared, json    bool
}

func (m *may) run(ctx context.Context, args []string) error {
	q, err := m.parseQuery(args)
	if err != nil {
		return err
	}
	answer, err := m.evaluate(ctx, q)
	if err != nil {
		return err
	}
	text := mayText(answer)
	if m.json {
		text = string(cli.JSONLine(answer))
	}
	if err := m.sys.Print(text); err != nil {
		return err
	}
	if !answer.Allowed {
		return &cli.QuietExit{Code: cli.ExitNo}
	}
	return nil
}

func (m *may) parseQuery(args []string) (q adminapi.AccessQuery, err error) {
	switch {
	case len(args) != 3:
		return q, cli.UsageErrorf("expected a client, an operation and a key, such as 'team-a acquire deploy/prod', not %s", cli.Count(len(args), "argument", "arguments"))
	case m.config != "" && m.admin.address != "":
		return q, cli.UsageErrorf("--address and --config cannot be combined; test either a running node or a file")
	case m.config == "" && m.adapter != "":
		return q, cli.UsageErrorf("--adapter requires --config")
	case m.shared && m.limit != "":
		return q, cli.UsageErrorf("--shared and --limit contradict each other: --shared allows any number of holders")
	}
	q = adminapi.AccessQuery{Identity: args[0], Op: args[1], Limit: m.limit}
	if q.Op == "acquire_shared" { // The rules use this word.
		q.Op, q.Limit = "acquire", cmp.Or(q.Limit, "*")
	}
	if m.shared {
		q.Limit = "*"
	}
	if m.holder != "" {
		q.Holder = &m.holder
	}
	q.Key, err = cli.ParseKey(args[2])
	return q, err
}

func (m *may) evaluate(ctx context.Context, q adminapi.AccessQuery) (*adminapi.AccessDecision, error) {
	if m.config != "" {
		return m.admin.caddy.Decide(m.config, m.adapter, q)
	}
	query := url.Values{"identity": {q.Identity}, "op": {q.Op}, "key": {q.Key}}
	if q.Holder != nil {
		query.Set("holder", *q.Holder)
	}
	if q.Limit != "" {
		query.Set("limit", q.Limit)
	}
	answer := new(adminapi.AccessDecision)
	return answer, m.admin.get(ctx, "/lock/may", query, answer)
}

// mayText formats a decision as "yes" or "no" followed by the reason.
func mayText(m *adminapi.AccessDecision) string {
	answer, may := "yes", "may"
	if !m.Allowed {
		answer, may = "no", "may not"
	}
	action := m.Op + " " + cli.QuoteKey(m.Raw())
	if m.Limit == "*" {
		action += " as a shared lock"
	} else if m.Limit != "" {
		action += " with the limit " + m.Limit
	}
	if m.Holder != nil && *m.Holder != m.Identity {
		action += ", which " + nameOrAnonymous(*m.Holder) + " holds"
	}
	text := fmt.Sprintf("%s: %s %s %s: %s\n", answer, nameOrAnonymous(m.Identity), may, action, m.Because)
	if m.Quota != nil && m.Allowed && m.Op != "query" {
		text += "quota: " + quotaText(m.Quota) + "\n"
	}
	return printableLines(text)
}

func nameOrAnonymous(identity string) string { return cmp.Or(identity, adminapi.Anonymous) }

func quotaText(q *adminapi.Quota) string {
	var parts []string
	for _, quota := range []struct {
		limit            int
		singular, plural string
	}{{q.MaxKeys, "key", "keys"}, {q.MaxWaiters, "waiter", "waiters"}, {q.MaxConnections, "connection", "connections"}} {
		if quota.limit > 0 {
			parts = append(parts, cli.Count(quota.limit, quota.singular, quota.plural))
		}
	}
	if q.MaxLease > 0 {
		parts = append(parts, "leases up to "+formatDuration(q.MaxLease))
	}
	return strings.Join(parts, ", ")
}

// complete completes the operation and the key.
func (m *may) complete(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	switch len(args) {
	case 1:
		return []string{"acquire", "keep", "release", "query"}, cobra.ShellCompDirectiveNoFileComp
	case 2:
		return m.admin.completeKey(cmd, nil, typed)
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}
