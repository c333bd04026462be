package store

import (
	"context"
	"io/fs"
	"testing"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// mapStorage is a storage that never fails and cannot delete.
type mapStorage struct {
	Storage
	files map[string][]byte
}

func (m mapStorage) Store(_ context.Context, key string, value []byte) error {
	m.files[key] = value
	return nil
}

func (m mapStorage) Load(_ context.Context, key string) ([]byte, error) {
	if value, ok := m.files[key]; ok {
		return value, nil
	}
	return nil, fs.ErrNotExist
}

func newStore(files map[string][]byte) *Store {
	e, ledger := env.New(env.Real()), new(quota.Ledger)
	ledger.Configure(e.Options())
	s := New(e, shards.New(e, service.NewState(), ledger), nil)
	s.Configure(mapStorage{files: files}, "")
	return s
}

func TestInvalidStoredGenerationIsAnError(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "x", "-1", " 1", "1\n", "1.5", "18446744073709551616", "8589934591"} {
		s := newStore(map[string][]byte{"generation": []byte(text)})
		if last, err := s.readBound(context.Background()); err == nil || last != 0 {
			t.Errorf("%q: got %d, %v; want 0 and an error", text, last, err)
		}
	}
}

func TestGenerationRoundTrip(t *testing.T) {
	t.Parallel()
	s := newStore(map[string][]byte{})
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
