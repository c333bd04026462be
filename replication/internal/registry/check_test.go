package registry

import (
	"errors"
	"testing"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestCheckNamesEachKindOfLeak(t *testing.T) {
	t.Parallel()
	var conns *Conns[*stubConn]
	var clients *Clients[*stubConn]
	check := func() error { return errors.Join(conns.Check(), clients.Check(), clients.CheckIdle()) }
	for want, leak := range map[string]func(){
		"closing connections":       func() { conns.closing++ },
		"admitted connections":      func() { conns.admitted++ },
		"connections of identities": func() { conns.groupOf("backup").conns.PushBack(&Entry[*stubConn]{}) },
		"evictable connections":     func() { conns.pending.Add("", &Entry[*stubConn]{}) },
		"connections by network":    func() { conns.byNetwork["192.0.2.1"] = 0 },
		"connected clients":         func() { clients.Open(named("anna"), 1, &stubConn{}) },
		"absent clients":            func() { clients.lookup(named("anna")) },
	} {
		conns, clients = NewConns[*stubConn](env.New(env.Real()), new(quota.Memory)), new(Clients[*stubConn])
		nodetest.ExpectLeakFound(t, check, leak, want)
	}
}
