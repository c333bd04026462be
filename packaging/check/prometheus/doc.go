// Package prometheus tests the alert rules in Prometheus's engine, on healthy and faulty clusters,
// and parses the dashboard's queries.
package prometheus
