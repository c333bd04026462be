// Package otelexample tests an OpenTelemetry adapter for the client's hook. It exports nothing, so
// copy the adapter from hook_test.go. As a test of package client, it would add OpenTelemetry to the
// go.sum of every user.
package otelexample
