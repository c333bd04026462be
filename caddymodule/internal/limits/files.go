package limits

import (
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
)

const (
	// unlimitedFiles replaces a limit that is missing or too high to matter.
	unlimitedFiles = 1 << 24
	// minReserve is the number of descriptors that are kept free, up to half of the limit. A
	// connection has a descriptor before the gate sees it. On a busy machine, the accept loop can
	// drain a full backlog (4096 on Linux) plus new arrivals before any handler runs, so 4096 is
	// too few. Listeners, logs, storage and HTTP need descriptors too.
	minReserve = 8192
	// RecommendedFiles is the lowest open file limit that allows the full reserve.
	RecommendedFiles = 2 * minReserve
)

// MaxSlots returns how many connections of any kind fit the open file limit.
func MaxSlots() int { return slotsFor(openFileLimit()) }

// slotsFor subtracts the reserve from an open file limit.
func slotsFor(limit int) int {
	reserve := max(limit/8, min(limit/2, minReserve))
	return max(1, limit-reserve)
}

// WarnOfLowFileLimit warns if the open file limit is below RecommendedFiles.
func WarnOfLowFileLimit(log *zap.Logger) {
	if limit := openFileLimit(); limit < RecommendedFiles {
		log.Warn("the open file limit is low: a burst of connections can exhaust it, and delay new clients; raise it (ulimit -n, LimitNOFILE)",
			zap.String("event", "file-limit-low"), zap.Int("limit", limit), zap.Int("advised", RecommendedFiles))
	}
}

// peerReserve is the number of slots that peers may need. Each needs one for its link and one for
// its questions. It needs a third while it replaces a broken link that this node has not closed yet,
// which the reserve allows for up to ten peers at once.
const peerReserve = 2 * lockcore.MaxPlaces

// MaxClients returns how many client connections fit the open file limit.
func MaxClients() int { return clientsFor(MaxSlots()) }

// clientsFor returns how many slots clients may use. The rest are for pending connections, for
// clients that are being rejected, and for peers, which clients must never lock out.
func clientsFor(slots int) int { return max(1, min(slots*3/4, slots-peerReserve)) }
