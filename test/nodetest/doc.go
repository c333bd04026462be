// Package nodetest has the helpers for tests of a node that do not depend on the node: polling, a raw
// lock client, connections for it, and a stub for links between nodes. A part's internal tests can
// therefore import it. Package replication/internal/hosttest builds on it to run whole nodes.
package nodetest
