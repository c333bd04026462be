package main

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestNextTurnWaitsForLeftoverWork(t *testing.T) {
	t.Parallel()
	for work, want := range map[time.Duration]time.Duration{
		0:                     10 * time.Millisecond,
		50 * time.Millisecond: 60 * time.Millisecond,
		time.Hour:             250 * time.Millisecond,
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := awaitRest(func() (time.Duration, error) { return min(time.Since(began), work), nil })
			if got := time.Since(began); got != want || err != nil {
				t.Errorf("with work for %s, got a wait of %s and the error %v, want %s", work, got, err, want)
			}
		})
	}
}
