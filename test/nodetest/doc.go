// Package nodetest has the helpers for tests of a node that do not depend on the node: a raw lock client,
// connections for it, and a stub for links between nodes. Any test can therefore import it, even the
// internal test of a node's part. Package test/testnode starts a node.
package nodetest
