// Package httplock offers locks to everything that speaks HTTP. It has two Caddy modules:
//
//   - [Directive] (http.handlers.lock) holds a lock around a request. It configures package
//     requestlock.
//   - [API] (http.handlers.lock_api) lets callers acquire and release locks by HTTP and JSON. It
//     adapts package lockapi to Caddy.
//
// Both reach a node only through connections that speak the lock protocol, so limits, access rules
// and the audit trail apply as on the lock port.
package httplock
