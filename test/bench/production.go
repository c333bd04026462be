package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/test/caddytest"
)

const (
	// maxP99 is the latency of an acquire up to which a service counts as serving a rate.
	maxP99 = 10 * time.Millisecond
	// The search for the highest rate stays within these bounds.
	lowestRate, highestRate = 25, 102_400
)

// production measures secured clusters of three nodes: the highest rate of a crowd that they serve.
func (s *suite) production() {
	t := s.table("A secured cluster", "", fmt.Sprintf("pairs per second at a p99 of %d ms", maxP99.Milliseconds()), "µs of CPU for a pair")
	for _, c := range []contender{
		{setup{name: "as `caddylock init` writes it", product: initialized, replication: "quorum"}, caddylockClient},
		{setup{name: "the same with `audit`", product: initialized, replication: "quorum", options: []string{"audit"}}, caddylockClient},
		{setup{name: "etcd with TLS and users", product: etcd, replication: "quorum", useTLS: true}, etcdMutexes},
	} {
		e := s.freshEntrant(c.setup, 1, func(v *service) (sample, error) {
			clients, err := s.newCrowd(v, c.library)
			if err != nil {
				return nil, err
			}
			return capacity(func(rate float64) turn { return s.atRate(v, clients, rate) })
		})
		s.alternate("the highest rate", e)

		rate := short(e.median(perSecond))
		if e.measured() && rate == "" {
			rate = fmt.Sprint("below ", lowestRate)
		}
		t.add(c.name, rate, short(e.median(cpuMicros)))
	}
}

// capacity returns the sample of the highest rate that meets maxP99, to within a tenth. It is empty if
// no rate does. The rate doubles until it fails, so that no service gets far more than it can serve.
func capacity(at func(rate float64) turn) (best sample, err error) {
	served, failed := 0.0, math.Inf(1)
	for rate := 8.0 * lowestRate; rate >= lowestRate && rate <= highestRate && failed > 1.1*served; {
		result, err := withinP99(at(rate))
		if err != nil {
			return nil, err
		}
		if result == nil {
			failed = rate
		} else {
			served, best = rate, result
		}

		if served == 0 {
			rate = failed / 2
		} else {
			rate = min(2*served, math.Sqrt(served*failed))
		}
	}
	return best, nil
}

// withinP99 returns the sample of a turn that meets maxP99, or nil. It tries three times, because a
// single stall of a shared machine spoils a turn.
func withinP99(run turn) (sample, error) {
	for range 3 {
		var latency load.Histogram
		result, err := run(&latency)
		if err != nil || latency.Quantile(0.99) <= maxP99 {
			return result, err
		}
	}
	return nil, nil
}

// initialized is caddylock with the files of "caddylock init": TLS for clients and peers, access rules,
// a status page and metrics.
var initialized = &product{start: startInitialized}

func startInitialized(ctx context.Context, v *service) (err error) {
	v.addrs, err = addrsWithPages(v.nodes())
	if err != nil {
		return err
	}
	dir := filepath.Join(v.dir, "c") // It is short, because it holds the paths of Unix sockets.
	args := append([]string{"lock", "init", "--dir", dir, "--replication", v.replication}, v.addrs...)
	if _, err := output(ctx, v.dir, v.executable, args...); err != nil {
		return err
	}

	if err := appendLines(filepath.Join(dir, "cluster.caddyfile"), v.options); err != nil {
		return err
	}
	for _, addr := range v.addrs {
		home := filepath.Join(dir, "nodes", strings.Replace(addr, ":", "_", 1))
		if err := v.run(caddytest.RunCommand(v.executable, home, filepath.Join(home, "Caddyfile"))); err != nil {
			return err
		}
	}

	v.clientOptions, err = teamOptions(filepath.Join(dir, "teams", "default", "client.env"))
	if err != nil {
		return err
	}
	return v.awaitStandbys(ctx)
}

// addrsWithPages returns free addresses for nodes. The ports of their status pages are free too.
func addrsWithPages(n int) ([]string, error) {
	const pageOffset = 10
	var addrs []string
	for range 100 {
		node, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer func() { _ = node.Close() }()

		page, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(node.Addr().(*net.TCPAddr).Port+pageOffset))
		if err != nil {
			continue
		}
		defer func() { _ = page.Close() }()

		addrs = append(addrs, node.Addr().String())
		if len(addrs) == n {
			return addrs, nil
		}
	}
	return nil, errors.New("found no free ports for the nodes and their status pages")
}

func appendLines(file string, lines []string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return os.WriteFile(file, fmt.Appendln(text, strings.Join(lines, "\n")), 0o600)
}

// teamOptions returns the credentials in a team's environment file.
func teamOptions(file string) (options []client.Option, err error) {
	text, err := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch name {
		case "LOCK_ACCESS_TOKEN":
			options = append(options, client.WithAccessToken(value))
		case "LOCK_TLS_CA":
			options = append(options, client.WithTLSFiles(client.TLSFiles{CA: value}))
		}
	}
	return options, err
}
