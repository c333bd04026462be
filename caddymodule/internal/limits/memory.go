package limits

import (
	"math"
	"runtime/debug"
	"sync"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
)

// Memory is the process's memory limit. The zero value means no limit.
type Memory struct {
	Bytes int64
	// Source is "GOMEMLIMIT", "cgroup", "ulimit -v", "ulimit -d" or "machine".
	Source string
}

// ReadMemory returns the lowest limit that applies. Like Caddy when it sets Go's memory limit, it
// uses nine tenths of the container's or the machine's memory.
func ReadMemory() Memory {
	lowest := Memory{debug.SetMemoryLimit(-1), "GOMEMLIMIT"}
	for _, source := range []struct {
		provider memlimit.Provider
		from     string
	}{{memlimit.FromCgroup, "cgroup"}, {memlimit.FromSystem, "machine"}} {
		// Like Caddy, ignore a limit that cannot be read.
		if bytes, err := memlimit.ApplyRatio(source.provider, 0.9)(); err == nil && bytes <= uint64(lowest.Bytes) {
			lowest = Memory{int64(bytes), source.from}
		}
	}
	for _, rlimit := range rlimits() {
		if rlimit.Bytes <= lowest.Bytes {
			lowest = rlimit
			debug.SetMemoryLimit(lowest.Bytes) // Caddy does so only for the other limits.
		}
	}
	if lowest.Bytes == math.MaxInt64 {
		return Memory{}
	}
	return lowest
}

// rlimits is read once, so that a reload of a full server does not change its budget.
var rlimits = sync.OnceValue(readRlimits)

// baselineBytes is roughly the memory that Caddy and the replication log use without clients.
const baselineBytes = 64 << 20

// ForClients returns the budget for locks and connections, which is about half of the limit. The
// rest is for the garbage collector and for the copy of all locks that the node makes when it saves
// or restores them.
func (m Memory) ForClients() int64 {
	return max((m.Bytes-baselineBytes)/2, m.Bytes/8)
}

const megabyte = 1_000_000

// Log logs how many keys fit the budget, or warns if max_keys exceeds it.
func (m Memory) Log(o *replication.Options, log *zap.Logger) {
	if m.Bytes == 0 {
		return
	}
	keys := o.Memory / int64(lockcore.LockBytes(0))
	if o.FixedMaxKeys && int64(o.MaxKeys) > keys {
		log.Warn("max_keys may exceed the available memory; remove it to allow as many keys as fit",
			zap.String("event", "max-keys-high"), zap.Int("max_keys", o.MaxKeys), zap.Int64("fit", keys), zap.String("limit", m.Source), zap.Int64("limit_mb", m.Bytes/megabyte))
		return
	}
	log.Info("memory budget for locks and clients",
		zap.String("event", "memory-limit"), zap.Int64("mb", o.Memory/megabyte),
		zap.Int64("short_keys", min(keys, int64(o.MaxKeys))), zap.Int64("longest_keys", min(o.Memory/int64(lockcore.LockBytes(o.MaxKeyBytes)), int64(o.MaxKeys))),
		zap.String("limit", m.Source), zap.Int64("limit_mb", m.Bytes/megabyte))
}
