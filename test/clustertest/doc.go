// Package clustertest runs clusters of real caddy processes for tests. A test
// starts a cluster, puts clients on it, injects a fault, and checks what the clients saw:
//
//	cluster := clustertest.Start(t, clustertest.Config{})
//	callers := clustertest.Call(t, cluster.Addrs()...)
//	cluster.Active().Kill()
//	callers.AwaitGrants()
//	report := callers.Stop()
//
// Package caddytest starts the processes, and kills them when the test ends.
//
// # Callers
//
// [Callers] use the Go client as an application does. Some compete for a few keys and update a
// fenced resource. Others hold one lock for the whole test. They detect failed calls, lost locks,
// keys with two holders, lost updates and duplicate tokens.
//
// # Leaks
//
// At the end of a test, the cluster asks every running node whether it has freed its clients'
// connections, slots, quota, waiters, buffered requests, descriptors and goroutines. Only test
// binaries answer (see [AnswerLeakProbe]). [StopIdle] and [WantNoLeaks] check a Caddy that runs in
// the test's own process.
//
// # Networks
//
// [Isolated] gives each node a network namespace on a common bridge. A test can then drop packets
// silently, as a broken network does, even in one direction only. This needs Linux, the ip command
// and permission to create namespaces. Without them the test is skipped.
package clustertest
