package session

import (
	"errors"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
)

// Check verifies the counters of connections, clients and buffered requests.
func (s *Server) Check() error {
	errs := []error{s.Conns.Check(), s.clients.Check()}
	for _, c := range s.Conns.List() {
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
		s.clients.CheckIdle(),
		env.CheckNone("connections", s.Conns.Count()),
		env.CheckNone("connections being rejected", int(s.rejecting.Load())),
		env.CheckNone("bytes of buffered requests", int(s.Ledger.Memory.Used(quota.ForRequests))),
		env.CheckNone("bytes of replies", int(s.Ledger.Memory.Used(quota.ForReplies))),
	)
}
