// Package nodetest has the helpers that the tests of package replication and of its parts share:
// a raw lock client, connections for it, and a stub for links between nodes.
package nodetest
