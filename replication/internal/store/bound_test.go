package store

import (
	"context"
	"testing"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/test/memstorage"
)

func newStore(files map[string]string) *Store {
	e, ledger := env.New(env.Real()), new(quota.Ledger)
	ledger.Configure(e.Options())
	s := New(e, shards.New(e, service.NewState(), ledger), nil)
	storage := new(memstorage.Storage)
	storage.SetFiles(files)
	s.Configure(storage, "")
	return s
}

func TestInvalidStoredGenerationIsAnError(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "x", "-1", " 1", "1\n", "1.5", "18446744073709551616", "8589934591"} {
		s := newStore(map[string]string{"generation": text})
		if last, err := s.readBound(context.Background()); err == nil || last != 0 {
			t.Errorf("%q: got %d, %v; want 0 and an error", text, last, err)
		}
	}
}

func TestGenerationRoundTrip(t *testing.T) {
	t.Parallel()
	s := newStore(nil)
	if last, err := s.readBound(context.Background()); err != nil || last != 0 {
		t.Errorf("empty storage: got %d, %v; want 0, nil", last, err)
	}
	for _, bound := range []uint64{1, 1796097600, oplog.MaxGeneration} {
		if err := s.writeBound(context.Background(), bound); err != nil {
			t.Fatal(err)
		}
		if last, err := s.readBound(context.Background()); err != nil || last != bound {
			t.Errorf("stored %d, loaded %d, %v", bound, last, err)
		}
	}
}
