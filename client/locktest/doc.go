// Package locktest runs a lock server in a test's own process. It is the production server without
// Caddy, and real clients reach it over in-memory connections. A test needs no binary and no port.
//
//	server := locktest.New(t)
//	locks := server.NewClient() // for the code under test
//
// Code that calls [client.NewFromEnv] needs [NewForEnv], and other processes need [WithPort]:
//
//	t.Setenv("LOCK_ADDR", locktest.New(t, locktest.WithPort(0)).Addr())
//
// # Time
//
// The server and its clients share a clock that stands still until [Server.Advance] moves it.
// Leases, renewals, waits, at-least and at-most follow this clock. Requests take no time on it, so
// results do not depend on the machine's speed. Context deadlines and the timers of the code under
// test do not follow it. So a wait for a held key ends only with Advance, or with [WithSystemClock].
//
// The same holds inside a [testing/synctest] bubble, if the server is created there. To put the
// locks on the bubble's clock instead, use [WithSystemClock].
//
// # Faults
//
// [Server.Hold] gives a key to another process, [Server.Lose] takes a key from its holders, and
// [Server.Disconnect] starts an outage. These methods and Advance return when the clients have
// handled the consequences. They do not wait for the goroutines of the code under test, so use
// channels or [Server.AwaitWaiters] for those. Do not call them from a client's hook or logger.
package locktest
