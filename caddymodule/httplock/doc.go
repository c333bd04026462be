// Package httplock offers locks to everything that speaks HTTP. It has these Caddy modules:
//
//   - [Directive] (http.handlers.lock) holds a lock around a request. It configures package
//     requestlock. [Policy] (lb_policy lock) lets it choose a free upstream, and [Requests]
//     (admin.api.lock_requests) lists its requests.
//   - [API] (http.handlers.lock_api) lets callers acquire and release locks by HTTP and JSON. It
//     adapts package lockapi to Caddy.
//
// They reach a node only through connections that speak the lock protocol, so limits, access rules
// and the audit trail apply as on the lock port.
package httplock
