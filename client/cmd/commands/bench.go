package commands

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/caddymodule/load"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	defaultBench = 5 * time.Second
	dialTimeout  = 5 * time.Second
)

const benchHelp = `Generates load on a lock server and measures it. It uses its own keys, but the
load is real: do not run it against a production server.

The workload NxM is N connections with M requests in flight on each, all for
different keys. A pair is an acquire and its release. Latency is per request.

In contendedN, N connections compete for one key, and in contendedNxK for each
of K keys. A pair is a handover. Latency is from a release to the next grant.

Without --workload, these run in turn:

%s
Ctrl+C stops the run and prints the results so far.

` + cli.ExitHelp

const benchExample = `
  caddy lock bench
  caddy lock bench --workload 8x64 --workload contended8 --duration 10s`

func newBench(sys *cli.System) *cobra.Command {
	b := &bench{sys: sys, duration: defaultBench}
	cmd := sys.Subcommand("bench [flags]", "Measures a lock server", fmt.Sprintf(benchHelp, workloadHelp()), benchExample, b.run)
	cmd.Flags().StringSliceVar(&b.workloads, "workload", nil, "workload `NxM` or contendedN; may be repeated, or a list with commas")
	cmd.Flags().Var(&cli.DurationValue{Value: &b.duration, Minimum: time.Millisecond}, "duration", "how long each workload runs")
	cmd.Flags().BoolVar(&b.json, "json", false, "print a JSON object for each workload")
	b.connection = addConnectionFlags(cmd, sys)
	return cmd
}

func workloadHelp() string {
	var text strings.Builder
	for _, w := range load.Workloads() {
		fmt.Fprintf(&text, "  %-12s %s\n", w.Name, w.Text)
	}
	return text.String()
}

type bench struct {
	sys        *cli.System
	connection *connection
	workloads  []string
	duration   time.Duration
	json       bool
}

func (b *bench) run(ctx context.Context, args []string) error {
	if len(args) != 0 {
		return cli.UsageErrorf("unexpected argument %q", args[0])
	}
	workloads, err := b.parse()
	if err != nil {
		return err
	}
	addrs, config, err := b.connection.resolve()
	if err != nil {
		return err
	}
	dial := dialer(addrs, config, cmp.Or(b.connection.unavailableAfter, dialTimeout), b.connection.logger())
	if token, err := b.connection.accessTokenFor(addrs, config); err != nil {
		return err
	} else if token != "" {
		dial = withAuthentication(dial, token)
	}
	results, err := b.measure(ctx, workloads, dial)
	err = b.connection.explainDenied(explainTLS(err, config))
	if writeErr := b.write(results); writeErr != nil && err == nil {
		err = fmt.Errorf("writing the results: %w", writeErr)
	}
	return err
}

func (b *bench) parse() ([]load.Workload, error) {
	names := b.workloads
	if len(names) == 0 {
		for _, w := range load.Workloads() {
			names = append(names, w.Name)
		}
	}
	list := make([]load.Workload, 0, len(names))
	for _, name := range names {
		w, err := load.ParseWorkload(name)
		if err != nil {
			return nil, cli.UsageErrorf("%w", err)
		}
		list = append(list, w)
	}
	return list, nil
}

// measure runs the workloads. On error it also returns the results so far.
func (b *bench) measure(ctx context.Context, workloads []load.Workload, dial dialFunc) (results []load.Result, err error) {
	for _, w := range workloads {
		line := newProgress(b.sys.Stderr, w.String())
		result, err := load.Run(ctx, load.Config{Dial: dial, Workload: w, Duration: b.duration, Progress: line.show})
		line.clear()
		if result.Pairs > 0 {
			results = append(results, result)
		}
		if err != nil {
			return results, benchError(w, err)
		}
	}
	return results, nil
}

// benchError gives the error of a run an exit code.
func benchError(w load.Workload, err error) error {
	err = fmt.Errorf("workload %s: %w", w, err)
	switch {
	case cli.Wraps[*load.RefusedError](err):
		return cli.WithCode(cli.ExitRefused, err)
	case cli.Wraps[*load.MovedError](err):
		return cli.WithCode(cli.ExitUnavailable, fmt.Errorf("%w; pass that address with --addr", err))
	case errors.Is(err, context.Canceled):
		return err
	case cli.Wraps[net.Error](err), cli.Wraps[tls.RecordHeaderError](err), cli.Wraps[*tls.CertificateVerificationError](err),
		cli.Wraps[tls.AlertError](err), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return cli.WithCode(cli.ExitUnavailable, err)
	}
	return err
}

type dialFunc = func(ctx context.Context) (net.Conn, error)

// dialer returns a function that connects to the first reachable address.
func dialer(addrs []string, config *tls.Config, timeout time.Duration, log *slog.Logger) dialFunc {
	return func(ctx context.Context) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		var failures []error
		for _, addr := range addrs {
			network, address := networkOf(addr)
			conn, err := load.Dial(ctx, network, address, config)
			if err == nil {
				log.Debug("connected to a lock server", "addr", addr)
				return conn, nil
			}
			failures = append(failures, err)
		}
		return nil, errors.Join(failures...)
	}
}

// withAuthentication wraps dial to send the access token on every new connection.
func withAuthentication(dial dialFunc, token string) dialFunc {
	return func(ctx context.Context) (net.Conn, error) {
		conn, err := dial(ctx)
		if err != nil {
			return nil, err
		}
		if err := authenticate(conn, token); err != nil {
			_ = conn.Close()
			return nil, err
		}
		return conn, nil
	}
}

func authenticate(conn net.Conn, token string) error {
	_ = conn.SetDeadline(time.Now().Add(dialTimeout))
	defer func() { _ = conn.SetDeadline(time.Time{}) }()
	hello := wire.Request{Op: wire.OpHello, Client: []byte(rand.Text()), N: 1, AccessToken: []byte(token)}
	if _, err := conn.Write(wire.AppendRequest(nil, &hello)); err != nil {
		return fmt.Errorf("sending the access token: %w", err)
	}
	// Read byte by byte, so that the data after the reply stays in conn.
	var line []byte
	for b := make([]byte, 1); !bytes.HasSuffix(line, []byte("\n")) && len(line) < wire.MaxLine; line = append(line, b[0]) {
		if _, err := io.ReadFull(conn, b); err != nil {
			return fmt.Errorf("reading the answer to the access token: %w", err)
		}
	}
	if !bytes.HasPrefix(line, []byte("H ")) {
		return cli.ExitErrorf(cli.ExitRefused, "the lock server rejected the access token: %s", bytes.TrimSpace(line))
	}
	return nil
}
