package memstorage

import (
	"context"
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"
)

func TestFaultHitsOnlyMatchingOperations(t *testing.T) {
	t.Parallel()
	for at, want := range map[Operation]error{
		{"store", "k"}: ErrBroken, {"store", Any}: ErrBroken, {Any, "k"}: ErrBroken, {Any, Any}: ErrBroken,
		{"store", "other"}: nil, {"load", Any}: nil,
	} {
		var s Storage
		s.BreakAt(at.Op, at.Key, Fails)
		if err := s.Store(t.Context(), "k", nil); !errors.Is(err, want) || s.Has("k") != (want == nil) {
			t.Errorf("broken at %v: got %v and the files %q, want %v", at, err, s.Files(), want)
		}
	}
}

func TestHangEndsWithContextAndStuckOperationWithRepair(t *testing.T) {
	t.Parallel()
	for fault, want := range map[Fault]time.Duration{Hangs: time.Second, Stuck: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			var s Storage
			s.BreakAt(Any, Any, fault)
			time.AfterFunc(time.Minute, s.Repair)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()

			began := time.Now()
			err := s.Delete(ctx, "k")
			if took := time.Since(began); took != want || err == nil || s.Blocked() != 1 {
				t.Errorf("%s: got %v after %s with %d blocked, want an error after %s with 1", fault, err, took, s.Blocked(), want)
			}
		})
	}
}

func TestCopySharesNeitherFaultsNorLaterWrites(t *testing.T) {
	t.Parallel()
	var s Storage
	s.Put("early", "1")
	s.BreakAt(Any, Any, Fails)
	copied := s.Copy()
	s.Put("late", "2")
	if _, err := copied.Load(t.Context(), "late"); !errors.Is(err, fs.ErrNotExist) || copied.Get("early") != "1" {
		t.Errorf("got %v and the files %q, want only the early file", err, copied.Files())
	}
}
