package shards

import (
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// noteExpiry remembers a lease that expired while others waited. The caller holds the mutex.
func (s *Shard) noteExpiry(e *lockcore.Effect) {
	s.expiries = append(s.expiries, Lock{Key: string(e.Key), Token: e.Token, Holder: e.Owner.Named(), Waiters: e.Waiters})
}

// unlockAndLogExpiries logs outside the mutex, because thousands of leases can expire at once.
func (s *Shard) unlockAndLogExpiries() {
	expiries := s.expiries
	s.expiries = nil
	s.mu.Unlock()
	for _, l := range expiries {
		identity := zap.Skip()
		if l.Holder.Identity != "" {
			identity = zap.String("identity", l.Holder.Identity)
		}
		s.set.env.ClientLog().Info("lease expired while others waited", zap.String("event", "lease-expired"),
			zap.String("key", l.Key), zap.String("token", wire.FormatToken(l.Token)), zap.Int("waiters", l.Waiters),
			identity, zap.String("client", l.Holder.Client), logline.ClientName(l.Holder.Client), zap.String("client_addr", l.Holder.Addr))
	}
}
