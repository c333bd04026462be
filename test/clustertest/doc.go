// Package clustertest runs clusters of real caddy processes for tests and
// benchmarks, disturbs them, and puts callers on them who check what they are told.
//
//	cluster := clustertest.Start(t, clustertest.Config{})
//	callers := clustertest.Call(t, cluster.Addrs()...)
//	cluster.Active().Kill()
//	callers.AwaitGrants()
//	report := callers.Stop()
//
// The processes are this test binary started again, which has to become a caddy
// then ([IsCaddy]), or the binary that CADDYLOCK_BINARY names. They end with the
// test.
//
// # Leaks
//
// At the end of a test, a [LeakProbe] asks every running node whether it has given back its
// clients' connections, slots, quota, waiters, parked requests, descriptors and goroutines.
// Only test binaries answer ([AnswerLeakProbe]). [StopIdle] and [WantNoLeaks] check a Caddy
// in the test's process.
//
// # Callers
//
// [Callers] use the Go client as programs do. Some contend for a few keys and update
// what these protect, which refuses smaller tokens; some keep a lock for as long as they
// run. They know when a call failed, a lock was lost, a key had two holders, an update
// was lost, or a token was issued twice. A [Pulse] only measures for how long one of its
// callers is granted nothing.
//
// # Networks
//
// Within [Isolated] the nodes have hosts of their own, in network namespaces on a
// bridge, whose links can be cut without anybody being told, as a broken network
// does, also in one direction ([Host.Cut]). It takes Linux, the command ip, and the right to make namespaces; where
// these are missing the test is skipped.
package clustertest
