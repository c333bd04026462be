package history

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

func TestDoubtThatOutlastsARestartHasOneRecord(t *testing.T) {
	start := func() *History {
		e, ledger := env.New(env.Real()), new(quota.Ledger)
		return New(e, shards.New(e, service.NewState(), ledger), ledger)
	}
	first, second := time.Unix(100, 0), time.Unix(200, 1)

	before := start()
	before.NoteDoubt(first, "power loss")
	before.NoteDoubt(second, "damaged journal")
	file := []byte(magic)
	for _, r := range before.takeBatch(false).records[0] {
		file = appendEntry(file, entryOf(r))
	}

	after := start()
	after.NoteDoubt(second, "damaged journal")
	if err := after.Restore(file); err != nil {
		t.Fatal(err)
	}

	got := after.Records(Query{Limit: 10, Fold: true, Events: []string{"doubt"}, May: func([]byte) bool { return false }}).Records
	if len(got) != 2 || got[0].Cause != "damaged journal" || got[1].Cause != "power loss" {
		t.Errorf("got %+v, want each doubt once, with its cause", got)
	}
}
