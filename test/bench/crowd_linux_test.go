package main

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

type fakeLock struct{ err error }

func (l fakeLock) Release(context.Context) error { return l.err }

func TestCallersArriveWhileEarlierOnesWait(t *testing.T) {
	t.Parallel()
	const callers = 200
	var arrived atomic.Int64
	all := make(chan struct{})
	stalled := crowd{func(context.Context, string) (heldLock, error) {
		if arrived.Add(1) == callers {
			close(all)
		}
		<-all
		return fakeLock{}, nil
	}}

	var latency load.Histogram
	if err := stalled.arrive(t.Context(), callers, 2000, &latency); err != nil {
		t.Fatal(err)
	}
	if median := latency.Quantile(0.5); median < 10*time.Millisecond {
		t.Errorf("got a median of %s, want about half of the stall of 100 ms", median)
	}
}

func TestFailedReleaseFailsTheCrowd(t *testing.T) {
	t.Parallel()
	broken := crowd{func(context.Context, string) (heldLock, error) { return fakeLock{io.EOF}, nil }}
	if err := broken.arrive(t.Context(), 3, 1000, new(load.Histogram)); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want the error of the release", err)
	}
}
