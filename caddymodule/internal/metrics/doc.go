// Package metrics exports a node's statistics to Prometheus.
//
// Dashboards and alerts depend on the metric names and labels, so they must not change. Every label
// has a bounded set of values, such as the peers, the error codes, or at most 50 identities.
package metrics
