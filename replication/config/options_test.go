package config

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

func TestDefaultOptionsAreValid(t *testing.T) {
	t.Parallel()
	if err := DefaultOptions().Validate(); err != nil {
		t.Error(err)
	}
}

func TestOutOfRangeOptionErrorNamesRange(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		change func(*Options)
		want   string
	}{
		{func(o *Options) { o.MaxKeys = 0 }, "max_keys is 0; write a number from 1 to"},
		{func(o *Options) { o.MaxKeys = -1 }, "max_keys is -1;"},
		{func(o *Options) { o.MaxKeys = math.MaxInt32; o.MaxKeys++ }, "to 2147483647"},
		{func(o *Options) { o.MaxWaitersPerKey = 0 }, "max_waiters_per_key is 0;"},
		{func(o *Options) { o.MaxWaiters = 0 }, "max_waiters is 0;"},
		{func(o *Options) { o.MaxConnections = 0 }, "max_connections is 0;"},
		{func(o *Options) { o.MaxKeyBytes = 0 }, "max_key_bytes is 0;"},
		{func(o *Options) { o.MaxKeyBytes = 1025 }, "from 1 to 1024"},
		{func(o *Options) { o.MaxOutbox = 65535 }, "from 65536 to"},
		{func(o *Options) { o.MaxLease = 999 * time.Microsecond }, "max_lease is 999µs; write a duration from 1ms to"},
		{func(o *Options) { o.MaxLease = 876001 * time.Hour }, "max_lease is 876001h; write a duration from 1ms to 36500d"},
		{func(o *Options) { o.ReconnectGrace = -time.Second }, "reconnect_grace is -1s;"},
		{func(o *Options) { o.ReconnectGrace = time.Hour + 1 }, "from 0s to 1h"},
		{func(o *Options) { o.ClientTimeout = 999 * time.Millisecond }, "client_timeout is 999ms;"},
		{func(o *Options) { o.ClientTimeout = 25 * time.Hour }, "to 24h"},
		{func(o *Options) { o.FailureTimeout = 9 * time.Millisecond }, "failure_timeout is 9ms;"},
		{func(o *Options) { o.FailureTimeout = time.Hour + time.Second }, "to 1h"},
	} {
		o := DefaultOptions()
		c.change(&o)
		if err := o.Validate(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want an error with %q", err, c.want)
		}
	}
}

func TestRangeLimitsAreValid(t *testing.T) {
	t.Parallel()
	for _, change := range []func(*Options){
		func(o *Options) { o.MaxKeys = 1 },
		func(o *Options) { o.MaxWaitersPerKey = 1 },
		func(o *Options) { o.MaxWaiters = 1 },
		func(o *Options) { o.MaxConnections = 1 },
		func(o *Options) { o.MaxKeyBytes = 1 },
		func(o *Options) { o.MaxKeyBytes = 1024 },
		func(o *Options) { o.MaxOutbox = 65536 },
		func(o *Options) { o.MaxLease = time.Millisecond },
		func(o *Options) { o.MaxLease = 876000 * time.Hour },
		func(o *Options) { o.ReconnectGrace = 0 },
		func(o *Options) { o.ReconnectGrace = time.Hour },
		func(o *Options) { o.ClientTimeout = time.Second },
		func(o *Options) { o.ClientTimeout = 24 * time.Hour },
		func(o *Options) { o.Heartbeat, o.FailureTimeout = 5*time.Millisecond, 10*time.Millisecond },
		func(o *Options) { o.FailureTimeout = time.Hour },
		func(o *Options) { o.Heartbeat, o.FailureTimeout = time.Minute, 2*time.Minute },
	} {
		o := DefaultOptions()
		change(&o)
		if err := o.Validate(); err != nil {
			t.Error(err)
		}
	}
}

func TestLeaseFloorNeverExceedsLease(t *testing.T) {
	t.Parallel()
	o := Options{FailureTimeout: 2 * time.Second}
	for lease, want := range map[time.Duration]time.Duration{
		time.Millisecond: time.Millisecond, 4 * time.Second: 4 * time.Second, time.Hour: 4 * time.Second,
	} {
		if got := o.LeaseFloor(lease); got != want {
			t.Errorf("floor of %s: got %s, want %s", lease, got, want)
		}
	}
}

func TestOnlyALeaseThatIsNotFinalHasAFloor(t *testing.T) {
	t.Parallel()
	o := DefaultOptions()
	for final, want := range map[bool]time.Duration{false: 2 * o.FailureTimeout, true: 0} {
		if got := o.LeaseFloorOf(&lockcore.Held{Lease: time.Minute, Final: final}); got != want {
			t.Errorf("final %t: got a floor of %s, want %s", final, got, want)
		}
	}
}
