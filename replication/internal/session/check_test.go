package session

import (
	"errors"
	"testing"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestCheckIdleFindsLeakedClients(t *testing.T) {
	t.Parallel()
	for want, leak := range map[string]func(*Server){
		"connections being rejected": func(s *Server) { s.rejecting.Add(1) },
		"connected clients":          func(s *Server) { s.clients.open(clientName{id: "anna"}, 1, nil) },
	} {
		s := NewServer(newHarness(t).Parts)
		nodetest.ExpectLeakFound(t, s.CheckIdle, func() { leak(s) }, want)
	}
}

func TestCheckNamesEachKindOfLeak(t *testing.T) {
	t.Parallel()
	var conns *Registry
	var clients *clientTable
	check := func() error { return errors.Join(conns.check(), clients.check(), clients.checkIdle()) }
	for want, leak := range map[string]func(){
		"closing connections":       func() { conns.closing++ },
		"admitted connections":      func() { conns.admitted++ },
		"connections of identities": func() { conns.groupOf("backup").conns.PushBack(&entry{}) },
		"evictable connections":     func() { conns.pending.Add("", &entry{}) },
		"connections by network":    func() { conns.byNetwork["192.0.2.1"] = 0 },
		"connected clients":         func() { clients.open(withID("anna"), 1, &Conn{}) },
		"absent clients":            func() { clients.lookup(withID("anna")) },
	} {
		conns, clients = newRegistry(env.New(env.Real()), new(quota.Ledger)), new(clientTable)
		nodetest.ExpectLeakFound(t, check, leak, want)
	}
}
