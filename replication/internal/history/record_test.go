package history

import (
	"encoding/json"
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
		if got := storeRecord(r).record().bytes(); got > earlier {
			t.Errorf("%+v counts %d bytes, want at most %d", r, got, earlier)
		}
	}
}

func TestManualReleaseKeepsItsStoredForm(t *testing.T) {
	t.Parallel()
	const sample = `{"number":1,"kind":11,"key":"aw==","who":["ann","",""],"until":2,"for":1,"released_by":["bob","team","a:1"],"interrupted":true}`
	var stored storedRecord
	if err := json.Unmarshal([]byte(sample), &stored); err != nil {
		t.Fatal(err)
	}
	if got, _ := json.Marshal(storeRecord(stored.record())); string(got) != sample {
		t.Errorf("got  %s\nwant %s", got, sample)
	}
}
