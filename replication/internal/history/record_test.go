package history

import (
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// A full history would otherwise lose its oldest records in an upgrade. The sizes are from release 0.5.
func TestRestoredRecordCountsNoMoreThanInTheReleaseThatWroteIt(t *testing.T) {
	t.Parallel()
	for earlier, r := range map[int]*Record{
		370: {Kind: Run},
		930: {Holders: make([]Hold, 3), Behind: new(lockcore.Owner)},
		590: {pool: &shards.Wait{Blocker: new(shards.Blocker)}},
	} {
		if got := storeRecord(r, 0).record().bytes(); got > earlier {
			t.Errorf("%+v counts %d bytes, want at most %d", r, got, earlier)
		}
	}
}
