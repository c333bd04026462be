package commands

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/load"
)

const defaultBench = 5 * time.Second

const benchHelp = `Generates load on a lock server and measures it. It uses its own keys, but the
load is real: do not run it against a production server.

The workload NxM is N connections with M requests in flight on each, all for
different keys. A pair is an acquire and its release. Latency is per request.

In contendedN, N connections compete for one key, and in contendedNxK for each
of K keys. A pair is a handover. Latency is from a release to the next grant.

Without --workload, these run in turn:

%s
To rehearse a failover, stop, kill or freeze the active node during a run. The
load follows the active node. For each interruption, the report says how long
callers waited and whether a held lock survived. The exit code is 79 if it did
not, and 69 if the service has not returned when the workload ends.

A workload has up to 10,000 connections, with 1,000 requests in flight on each. The
exit code is 70 for a wrong reply, and 69 if a working node closes a connection.

Ctrl+C stops the run and prints the results so far.

` + cli.ExitHelp

const benchExample = `
  caddylock bench
  caddylock bench --workload 8x64 --workload contended8 --duration 10s
  caddylock bench --addr lock1,lock2,lock3 --workload 8x1 --duration 2m`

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
	locks, servers, err := b.connection.newClient()
	if err != nil {
		return err
	}
	defer closeClient(locks)
	dialer := benchDialer{servers, max(b.connection.unavailableAfter, dialTimeout), b.connection.logger()}
	results, err := b.measure(ctx, workloads, load.Service{Addrs: servers.addrs, Dial: dialer.dial, Client: locks})
	b.connection.warnIfSeveralActive(locks)
	err = cmp.Or(b.connection.explainDenied(err), lostLocksError(results))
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
func (b *bench) measure(ctx context.Context, workloads []load.Workload, service load.Service) (results []load.Report, err error) {
	follower, err := load.Follow(ctx, service)
	if err != nil {
		return nil, err
	}
	for _, w := range workloads {
		line := newProgress(b.sys.Stderr, w.String())
		result, err := follower.Run(ctx, load.Config{Workload: w, Duration: b.duration, Progress: line.show}, line.resumed)
		line.clear()
		if result.Unreleased != nil {
			b.sys.PrintStderr(fmt.Sprintf("warning: keys under bench/ may stay held until their leases of %s expire: %v", load.DefaultLease, result.Unreleased))
		}
		if result.Pairs > 0 || len(result.Interruptions) > 0 {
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
	case errors.Is(err, client.ErrUnavailable), errors.Is(err, context.Canceled):
		return err
	case cli.Wraps[*load.RefusedError](err):
		return cli.WithCode(cli.ExitRefused, err)
	case cli.Wraps[*load.MovedError](err):
		return cli.WithCode(cli.ExitUnavailable, fmt.Errorf("%w; pass that address with --addr", err))
	case cli.Wraps[net.Error](err), cli.Wraps[tls.RecordHeaderError](err), cli.Wraps[*tls.CertificateVerificationError](err),
		cli.Wraps[tls.AlertError](err), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return cli.WithCode(cli.ExitUnavailable, err)
	}
	return err
}
