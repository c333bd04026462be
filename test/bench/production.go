package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/caddytest"
)

// production measures secured clusters of three nodes.
func (s *suite) production() {
	rows := []*row{
		{setup: setup{name: "as `caddylock init` writes it", product: initialized, replication: "quorum"}, generator: eachThrough(caddylockClient)},
		{setup: setup{name: "etcd with TLS and users", product: etcd, replication: "quorum", useTLS: true}, generator: eachThrough(etcdMutexes)},
		{setup: setup{name: "`init`'s cluster with `audit`", product: initialized, replication: "quorum", options: []string{"audit"}}, generator: eachThrough(caddylockClient)},
	}
	loads := connections(1, crowdSize)
	s.compare(loads, rows...)
	addRates(s.table("A secured cluster", ratesHeader, "1 client", fmt.Sprintf("%d clients", crowdSize)), loads, rows...)
}

// initialized is caddylock with the files of "caddylock init": TLS for clients and peers, access rules,
// a status page and metrics.
var initialized = &product{start: startInitialized}

func startInitialized(ctx context.Context, v *service) (err error) {
	v.addrs, err = addrsWithPages(v.nodes())
	if err != nil {
		return err
	}
	dir := v.initDir()
	args := append([]string{"lock", "init", "--dir", dir}, v.addrs...)
	if v.replication != "" {
		args = append(args, "--replication", v.replication)
	}
	if _, err := output(ctx, v.dir, v.executable, args...); err != nil {
		return err
	}

	if err := appendOnce(filepath.Join(dir, "cluster.caddyfile"), v.options); err != nil {
		return err
	}
	for _, addr := range v.addrs {
		home := filepath.Join(dir, "nodes", strings.Replace(addr, ":", "_", 1))
		if err := v.run(caddytest.RunCommand(v.executable, home, filepath.Join(home, "Caddyfile"))); err != nil {
			return err
		}
	}

	v.teamFile = filepath.Join(dir, "teams", "default", "client.env")
	v.clientOptions, err = teamOptions(v.teamFile)
	if err != nil {
		return err
	}
	return v.awaitStandbys(ctx)
}

// initDir returns the folder of "caddylock init". Its name is short, because it holds Unix sockets.
func (v *service) initDir() string { return filepath.Join(v.dir, "c") }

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

// appendOnce appends the lines to a file, unless it ends with them.
func appendOnce(file string, lines []string) error {
	added := "\n" + strings.Join(lines, "\n") + "\n"
	text, err := os.ReadFile(file)
	if err != nil || strings.HasSuffix(string(text), added) {
		return err
	}
	return os.WriteFile(file, append(text, added...), 0o600)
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
