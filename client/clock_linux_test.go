package client

import (
	"testing"
	"time"
)

func TestLinuxReportsTimeInSuspension(t *testing.T) {
	t.Parallel()
	first, known := suspendedTime()
	second, _ := suspendedTime()
	if !known || (second-first).Abs() > 2*time.Millisecond {
		t.Errorf("got %s and %s (known: %t), want two equal readings", first, second, known)
	}
}
