package commands

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// checkOneActive returns an error if several servers grant locks at the same time.
//
// Their roles do not show that, because both nodes of a handoff call themselves active. But such a node holds
// back each request about a key until it has the role or has passed it on. So every active server is asked about
// a key, and those that answer are asked again. A server that has decided before and after another was active
// beside it.
func (p *ping) checkOneActive(ctx context.Context, addrs []string, states []serverState, config *tls.Config) error {
	var active []string
	for i, s := range states {
		if s.role == wire.RoleActive {
			active = append(active, addrs[i])
		}
	}
	if len(active) < 2 {
		return nil
	}

	timeout := cmp.Or(p.connection.unavailableAfter, dialTimeout)
	ctx, closeAll := context.WithTimeout(ctx, timeout)
	defer closeAll()
	servers := thoseThatDecide(thoseThatDecide(distinctServers(ctx, active, config)))
	switch {
	case len(servers) < 2 && ctx.Err() != nil:
		return fmt.Errorf("%s call themselves active, and did not show within %s which of them grants locks; see 'caddylock status' if that lasts",
			strings.Join(active, " and "), durations.Text(timeout))
	case len(servers) < 2:
		return nil
	}

	var names []string
	for _, s := range servers {
		names = append(names, s.addr)
	}
	return fmt.Errorf("%s are all active, so one key can have a holder at each; list all nodes in peers, and check that they can reach each other", strings.Join(names, " and "))
}

// activeServer is a connection to a server that calls itself active.
type activeServer struct {
	addr  string
	conn  net.Conn
	lines *bufio.Reader
}

// distinctServers connects once to each active server, until ctx ends. A proxy or a Kubernetes service hides
// which server is behind it, so all addresses get the same hello. A server accepts that only once.
func distinctServers(ctx context.Context, addrs []string, config *tls.Config) (distinct []activeServer) {
	requests := "H " + rand.Text() + " 1\nP\n"
	for _, addr := range addrs {
		conn, err := dialOne(ctx, new(net.Dialer), addr, config)
		if err != nil {
			continue
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() })

		_, _ = io.WriteString(conn, requests) // The read then fails too.
		lines := bufio.NewReaderSize(conn, wire.MaxLine)
		if state, err := readState(lines); err == nil && state.role == wire.RoleActive {
			distinct = append(distinct, activeServer{addr, conn, lines})
		}
	}
	return distinct
}

// thoseThatDecide asks all servers at once, and returns when each has answered or failed.
func thoseThatDecide(servers []activeServer) []activeServer {
	deciding := make([]activeServer, len(servers))
	var questions sync.WaitGroup
	for i, s := range servers {
		questions.Go(func() {
			if s.askAboutKey() {
				deciding[i] = s
			}
		})
	}
	questions.Wait()
	return slices.DeleteFunc(deciding, func(s activeServer) bool { return s.conn == nil })
}

// askAboutKey reports whether the server answers a request about a key itself. A denial counts, because only
// a node that decides applies the access rules. It logs no denial of this request.
func (s activeServer) askAboutKey() bool {
	_, _ = io.WriteString(s.conn, "K#1 0 who -\n") // The read then fails too.
	for {
		line, err := s.lines.ReadSlice('\n')
		var r wire.Reply
		if err != nil || wire.ParseReply(line[:len(line)-1], &r) != nil {
			return false
		}
		if r.Tag != 0 {
			return r.Kind != wire.KindMoved && r.Code != wire.CodeNotReady
		}
	}
}
