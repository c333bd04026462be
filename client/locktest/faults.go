package locktest

import (
	"context"
	"slices"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore"
)

// Hold acquires key for another process, whose name is "other". The key must be available. The lock
// is renewed until the test releases it, unless opts say otherwise. Outages do not affect it.
func (s *Server) Hold(key string, opts ...client.LockOption) *client.Lock {
	lock, err := s.newClient(true, client.WithName("other")).TryAcquire(context.Background(), key, opts...)
	if err != nil {
		s.fatalf("Hold: %v", err)
	}
	return lock
}

// Lose takes key from all its holders, as an operator's forced release does, and grants it to the
// next waiters. The key must be held. When Lose returns, the locks have ended with
// [client.ErrLost]. A disconnected holder finds out only when it renews or its lease ends.
func (s *Server) Lose(key string) {
	defer s.takeTurn()()
	s.settle()
	var tokens []uint64
	s.node.Walk(func(h *lockcore.Held) {
		if string(h.Key) == key {
			tokens = append(tokens, h.Token)
		}
	}, func(*lockcore.Waiting) {})
	if len(tokens) == 0 {
		s.fatalf("Lose: %q is not held", key)
	}
	for _, token := range tokens {
		_, _ = s.node.ForceRelease(key, token) // It fails only if the lock has just ended.
		for _, e := range s.allEndpoints() {
			e.view.Renew(token)
		}
	}
	s.settle()
}

// Disconnect cuts clients off from the server until [Server.Reconnect]. Without arguments it
// applies to all clients from [Server.NewClient], including later ones.
//
// Their calls, including queued acquires, fail with [client.ErrUnavailable] at once instead of
// looking for a server first. A failed release is not retried. Their locks stay held, and are lost
// if the clock reaches the end of the lease during the outage.
func (s *Server) Disconnect(clients ...*client.Client) {
	defer s.takeTurn()()
	s.settle()
	for _, e := range s.selectEndpoints(clients, true) {
		e.disconnect()
	}
	s.settle()
}

// Reconnect ends the outage of the given clients, or without arguments of all.
func (s *Server) Reconnect(clients ...*client.Client) {
	defer s.takeTurn()()
	s.settle()
	for _, e := range s.selectEndpoints(clients, false) {
		e.reconnect()
	}
}

// selectEndpoints returns the endpoints of clients. Without clients it returns all that are not
// spared, and records whether later ones start down.
func (s *Server) selectEndpoints(clients []*client.Client, down bool) (selected []*endpoint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(clients) == 0 {
		s.down = down
		if s.listener != nil {
			s.listener.setDown(down)
		}
		return slices.DeleteFunc(slices.Clone(s.endpoints), func(e *endpoint) bool { return e.spared })
	}
	for _, c := range clients {
		i := slices.IndexFunc(s.endpoints, func(e *endpoint) bool { return e.client == c })
		if i < 0 {
			s.fatalf("the client is not from this server's NewClient")
		}
		selected = append(selected, s.endpoints[i])
	}
	return selected
}
