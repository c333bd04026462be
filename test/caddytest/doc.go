// Package caddytest runs caddy as a child process. Every test that needs "caddy run" starts it here.
//
//	home := caddytest.NewHome(t)
//	server := home.Launch(home.Write(caddyfile))
//	server.AwaitReady(addr)
//	server.Stop()
//
// A [Home] holds the files that successive processes share, and a [Server] is one of these
// processes. Both fail the test on an error. [RunCommand] and [Start] return errors instead, for
// callers that are not tests. Package clustertest joins several homes into a cluster.
//
// The program is the one that CADDYLOCK_BINARY names, or else the test binary itself, whose TestMain
// must then run Caddy (see [IsCaddy]).
//
// The package depends on no other module, because the benchmarks' module imports it.
package caddytest
