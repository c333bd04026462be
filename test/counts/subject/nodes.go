package main

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/memstorage"
)

// patience replaces the timeouts that Valgrind on a busy machine could exceed.
const patience = time.Minute

// startNodes starts the nodes of a mode, and returns the address of the active one.
func startNodes(mode, dir string) (addr string, err error) {
	runtime.GOMAXPROCS(2) // the fewest cores that have an event loop
	options, size := replication.DefaultOptions(), 1
	options.FailureTimeout, options.ClientTimeout = patience, patience
	options.Heartbeat = patience / 4
	switch mode {
	case "on":
	case "fsync":
		options.Journal = replication.JournalFsync
	case "sync":
		options.Sync, size = true, 2
	case "quorum":
		options.Quorum, size = true, 3
	default:
		return "", fmt.Errorf("unknown mode %q; write on, fsync, sync or quorum", mode)
	}
	var nodes []*replication.Node
	var addrs []string
	for range size {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return "", err
		}
		node := replication.NewNode()
		nodes, addrs = append(nodes, node), append(addrs, listener.Addr().String())
		go accept(listener, node)
	}
	for i, node := range nodes {
		settings := replication.Settings{
			Options: options, Storage: new(memstorage.Storage), Log: zap.NewNop(),
			Journal: replication.JournalIn(filepath.Join(dir, strconv.Itoa(i))),
		}
		if size > 1 {
			settings.Cluster = replication.Cluster{Advertise: addrs[i], Peers: addrs, Secrets: []string{"the secret of a counted cluster"}}
		}
		if err := node.Start(context.Background(), settings); err != nil {
			return "", err
		}
	}
	for ; ; time.Sleep(50 * time.Millisecond) {
		if s := nodes[0].Status(); nodes[0].Serving() && len(s.Synced) == size-1 && (s.Quorum != nil) == options.Quorum {
			return addrs[0], nil
		}
	}
}

func accept(listener net.Listener, node *replication.Node) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			_ = node.Serve(conn) // The client receives a rejection as a reply.
			_ = conn.Close()
		}()
	}
}
