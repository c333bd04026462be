package caddymodule

import (
	"math"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
)

// memoryLimit is how much memory the process may use, and what says so.
type memoryLimit struct {
	bytes int64
	from  string
}

// readMemoryLimit returns the least of all limits; none of 0 bytes. Caddy's command sets Go's
// limit to nine tenths of the container's, or of the machine's memory, unless GOMEMLIMIT does.
func readMemoryLimit() memoryLimit {
	least := memoryLimit{debug.SetMemoryLimit(-1), "GOMEMLIMIT"}
	for _, source := range []struct {
		provider memlimit.Provider
		from     string
	}{{memlimit.FromCgroup, "cgroup"}, {memlimit.FromSystem, "machine"}} {
		// What cannot be read limits nothing, as for Caddy.
		if bytes, err := memlimit.ApplyRatio(source.provider, 0.9)(); err == nil && bytes <= uint64(least.bytes) {
			least = memoryLimit{int64(bytes), source.from}
		}
	}
	if least.bytes == math.MaxInt64 {
		return memoryLimit{}
	}
	return least
}

// caddyBytes is about what Caddy and the log of decisions take without any client.
const caddyBytes = 64 << 20

// forClients is how much of the memory clients may take up. The other half is for Go's
// garbage collector, and for the copy of all locks that is made when the node stops and when
// it takes them up again, which is nearly as large as they are.
func (m memoryLimit) forClients() int64 {
	return max((m.bytes-caddyBytes)/2, m.bytes/8)
}

const megabyte = 1_000_000

// tell has the log say what bounds the locks.
func (m memoryLimit) tell(o *replication.Options, log *zap.Logger) {
	if m.bytes == 0 {
		return
	}
	keys := o.Memory / int64(lockcore.LockBytes(0))
	if o.FixedMaxKeys && int64(o.MaxKeys) > keys {
		log.Warn("max_keys may exceed the available memory; remove it to allow as many keys as fit",
			zap.String("event", "max-keys-high"), zap.Int("max_keys", o.MaxKeys), zap.Int64("fit", keys), zap.String("limit", m.from), zap.Int64("limit_mb", m.bytes/megabyte))
		return
	}
	log.Info("memory budget for locks and clients", zap.String("event", "memory-limit"), zap.Int64("mb", o.Memory/megabyte),
		zap.Int64("short_keys", min(keys, int64(o.MaxKeys))), zap.Int64("longest_keys", min(o.Memory/int64(lockcore.LockBytes(o.MaxKeyBytes)), int64(o.MaxKeys))),
		zap.String("limit", m.from), zap.Int64("limit_mb", m.bytes/megabyte))
}
