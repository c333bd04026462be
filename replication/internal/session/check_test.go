package session

import (
	"testing"

	"github.com/caddylock/caddylock/replication/internal/registry"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestCheckIdleFindsLeakedClients(t *testing.T) {
	t.Parallel()
	for want, leak := range map[string]func(*Server){
		"connections being rejected": func(s *Server) { s.rejecting.Add(1) },
		"connected clients":          func(s *Server) { s.clients.Open(registry.ClientName{ID: "anna"}, 1, nil) },
	} {
		s := NewServer(newHarness(t).Parts)
		nodetest.ExpectLeakFound(t, s.CheckIdle, func() { leak(s) }, want)
	}
}
