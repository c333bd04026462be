package commands

import (
	"context"
	"crypto/tls"
	"fmt"
	"hash/crc32"
	"log/slog"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/envfile"
	"github.com/caddylock/caddylock/client/internal/settings"
)

// closeTimeout is how long a closing client may try to release its locks.
const closeTimeout = 5 * time.Second

// private is the part of the client that only the command may use.
var private = settings.ForCommand.(settings.CommandAPI[client.Client, client.Option, client.LockOption, client.MultiLock, client.Holder, client.Waiting])

// connection holds the settings for connecting to lock servers.
type connection struct {
	sys              *cli.System
	flags            *pflag.FlagSet
	addrs            []string
	unavailableAfter time.Duration
	verbose          bool
	// options are the further client options of one subcommand.
	options []client.Option
	// checksum identifies the servers' addresses, once there is a client.
	checksum uint32
}

// addConnectionFlags declares the flags for connecting to lock servers.
func addConnectionFlags(cmd *cobra.Command, sys *cli.System) *connection {
	c := &connection{sys: sys, flags: cmd.Flags(), unavailableAfter: client.DefaultUnavailableAfter}
	envfile.AddFlag(c.flags)
	c.flags.StringArrayVar(&c.addrs, "addr", nil, "lock server as `host:port` or unix/path; may be repeated, or a list (default "+settings.DefaultAddr+")")
	addTLSFlags(c.flags)
	c.flags.String("access-token-file", "", "`file` with this client's access token")
	c.flags.Var(&cli.DurationValue{Value: &c.unavailableAfter}, "unavailable-after", "how long to look for a server")
	c.flags.BoolVarP(&c.verbose, "verbose", "v", false, "log events to standard error")
	return c
}

// patienceFor returns how long to look for a server during a task that may last for d. An explicit
// --unavailable-after takes precedence.
func (c *connection) patienceFor(d time.Duration) time.Duration {
	if c.limitsPatience() {
		return c.unavailableAfter
	}
	return max(c.unavailableAfter, d)
}

// patienceOptions passes patienceFor(d) to a client. It leaves the default unset, because the client extends
// only that for a slow lookup.
func (c *connection) patienceOptions(d time.Duration) []client.Option {
	patience := c.patienceFor(d)
	if patience == client.DefaultUnavailableAfter && !c.limitsPatience() {
		return nil
	}
	return []client.Option{client.WithUnavailableAfter(patience)}
}

// limitsPatience reports whether the user has passed --unavailable-after.
func (c *connection) limitsPatience() bool {
	return c.flags != nil && c.flags.Changed("unavailable-after")
}

// addTLSFlags declares the TLS flags, which package settings reads by name.
func addTLSFlags(flags *pflag.FlagSet) {
	flags.Bool("tls", false, "use TLS; the next four flags imply it")
	flags.String("ca", "", "`file` with CAs to replace the system's")
	flags.String("cert", "", "`file` with the client certificate")
	flags.String("key", "", "`file` with its private key")
	flags.String("server-name", "", "`name` to expect in the server's certificate")
}

// resolve returns the server addresses and the TLS configuration, which is nil without TLS.
func (c *connection) resolve() ([]string, *tls.Config, error) {
	addrs, config, err := c.source().Servers(c.addrs)
	if err != nil {
		return nil, nil, cli.WithCode(cli.ExitUsage, err)
	}
	return addrs, config, nil
}

// source returns the environment and the flags that the user set.
func (c *connection) source() settings.Source {
	flags := make(map[string]string)
	c.flags.Visit(func(flag *pflag.Flag) { flags[flag.Name] = flag.Value.String() })
	return settings.Source{
		Getenv: c.sys.Getenv, Flags: flags, Command: c.sys.Name,
		Warn: func(message string) { c.sys.PrintStderr("warning: " + message) },
	}
}

// target says which servers to connect to, and with which credentials.
type target struct {
	addrs []string
	tls   *tls.Config // nil without TLS
	token string      // the access token, or ""
	// tlsOff reports whether the user has turned TLS off.
	tlsOff bool
}

// newClient returns a client and the target that it starts with. The client reads the files of the
// credentials again for each connection.
func (c *connection) newClient() (_ *client.Client, t target, err error) {
	if t.addrs, t.tls, err = c.resolve(); err != nil {
		return nil, t, err
	}
	c.checksum = crc32.ChecksumIEEE(fmt.Append(nil, slices.Sorted(slices.Values(t.addrs))))
	if t.token, err = c.source().AccessToken(); err != nil {
		return nil, t, cli.WithCode(cli.ExitUsage, err)
	}
	credentials := c.source().Follow(t.tls, t.token)
	t.tlsOff = credentials.TLSOff
	opts := append(c.patienceOptions(0), private.AsCommand(credentials, c), client.WithLogger(c.logger()))
	locks, err := client.New(t.addrs, append(opts, c.options...)...)
	return locks, t, err
}

// logger returns the logger for --verbose.
func (c *connection) logger() *slog.Logger {
	if !c.verbose {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(c.sys.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// withClient calls fn with a new client. Closing the client afterwards cancels its pending acquires
// and releases its locks.
func (c *connection) withClient(fn func(locks *client.Client) error) error {
	locks, _, err := c.newClient()
	if err != nil {
		return err
	}
	defer closeClient(locks)
	defer c.warnIfSeveralActive(locks)
	return c.explainDenied(fn(locks))
}

func closeClient(locks *client.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = locks.Close(ctx)
}

// warnIfSeveralActive warns that another active server may have granted the same key.
func (c *connection) warnIfSeveralActive(locks *client.Client) {
	if active := locks.Stats().Active; active > 1 {
		c.sys.PrintStderr(fmt.Sprintf("warning: %d lock servers are active, and each of them grants all keys; list all nodes in peers, and check that they can reach each other", active))
	}
}
