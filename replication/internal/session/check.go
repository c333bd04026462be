package session

import (
	"errors"
	"fmt"
	"maps"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
)

// Check verifies the counters of connections, clients and buffered requests.
func (s *Server) Check() error {
	errs := []error{s.Conns.check(), s.clients.check()}
	for _, c := range s.Conns.list() {
		c.requestMu.Lock()
		size := sizeOf(c.buffer.requests)
		errs = append(errs,
			env.CheckCount("bytes of buffered requests", c.buffer.size, size),
			env.CheckCount("memory of buffered requests", int(c.buffer.charge), int(quota.ChargeFor(size))))
		c.requestMu.Unlock()
	}
	return errors.Join(errs...)
}

// CheckIdle verifies that the clients have left nothing behind after they all disconnected.
func (s *Server) CheckIdle() error {
	return errors.Join(
		s.clients.checkIdle(),
		env.CheckNone("connections", s.Conns.Count()),
		env.CheckNone("connections being rejected", int(s.rejecting.Load())),
		env.CheckNone("bytes of buffered requests", int(s.Ledger.Memory.Used(quota.ForRequests))),
		env.CheckNone("bytes of replies", int(s.Ledger.Memory.Used(quota.ForReplies))),
	)
}

// check verifies the counters against the open connections.
func (r *Registry) check() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var closing, admitted, evictable, grouped int
	byNetwork := make(map[string]int)
	for element := r.open.Front(); element != nil; element = element.Next() {
		e := element.Value.(*entry)
		byNetwork[e.network]++
		switch {
		case e.closing:
			closing++
		case e.group != nil:
			admitted++
		default:
			evictable++
		}
	}
	if !maps.Equal(r.byNetwork, byNetwork) {
		return fmt.Errorf("no-leak: connections by network: the counters are %v, want %v", r.byNetwork, byNetwork)
	}
	for _, g := range r.byIdentity {
		grouped += g.conns.Len()
	}
	return errors.Join(
		env.CheckCount("closing connections", r.closing, closing),
		env.CheckCount("admitted connections", r.admitted, admitted),
		env.CheckCount("connections of identities", grouped, admitted),
		env.CheckCount("evictable connections", r.evictable(), evictable),
		env.CheckCount("bytes of connections", int(r.memory.Used(quota.ForConns)), r.open.Len()*quota.ConnBytes),
	)
}

// check verifies that prune will find every client without a connection.
func (cs *clientTable) check() error {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	_, absent := cs.count()
	return env.CheckCount("absent clients", cs.absent.Len(), absent)
}

// count counts the clients with and without a connection. The caller holds the mutex.
func (cs *clientTable) count() (connected, absent int) {
	for _, namesakes := range cs.byID {
		for _, c := range namesakes {
			if len(c.conns) > 0 {
				connected++
			} else {
				absent++
			}
		}
	}
	return connected, absent
}

// checkIdle verifies that no client has a connection.
func (cs *clientTable) checkIdle() error {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	connected, _ := cs.count()
	return env.CheckNone("connected clients", connected)
}
