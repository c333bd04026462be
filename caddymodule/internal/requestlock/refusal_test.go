package requestlock

import (
	"net/http"
	"testing"

	"github.com/caddylock/caddylock/client"
)

// A slow server still grants, so "unavailable pass" must not let the request go on without a lock.
func TestLeaseBelowTheRoundTripGets503AndIsNoOutage(t *testing.T) {
	t.Parallel()
	err := client.ErrLeaseTooShort
	if status := causeOf(err).status; status != http.StatusServiceUnavailable || isOutage(err) {
		t.Errorf("got the status %d and an outage: %t, want 503 and no outage", status, isOutage(err))
	}
}
