// Package hosttest runs whole nodes for the tests of a node's parts.
//
// A [Host] runs one node in memory, usually in the virtual time of a [Bubble]. The test plays its
// clients with an [AsyncCaller], its peers with a [FakePeer] and its storage with a memstorage.Storage.
// A [ClusterNode] has real links to its peers, in a Bubble or over TCP. Both check their node for leaks.
//
// This package imports the facade, and so every part. Only an external test package, such as
// session_test, can import it. Helpers that need no node are in test/nodetest, which any test can import.
package hosttest
