package locktest

import (
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/internal/harness"
)

// NewForEnv is like [New] with [WithSystemClock], for code that creates its own client. Until the test
// ends, [client.NewFromEnv] ignores the LOCK_ variables and acts like [Server.NewClient]. So waits end by
// themselves, and the code notices a loss or an outage at once.
//
// Like [testing.T.Setenv], it affects the whole process, and panics in a parallel test. Other processes need
// [WithPort] instead. [Server.Advance] really sleeps, except in a [testing/synctest] bubble.
//
// A client that NewFromEnv has already made for a real server, such as one in a package variable, fails
// every new call until the test ends. Replace it with [Server.NewClient]. It still renews and releases the
// locks that it holds.
func NewForEnv(t testing.TB) *Server {
	t.Setenv("LOCK_ADDR", addr) // Code that reads the variable itself must not reach a real server either.
	s := New(t, WithSystemClock())

	newClient := func(opts any) (any, error) { return s.connect(false, opts.([]client.Option)) }
	previous := harness.FromEnv.Swap(&newClient)
	t.Cleanup(func() { harness.FromEnv.Store(previous) })
	return s
}
