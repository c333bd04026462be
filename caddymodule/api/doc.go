// Package api implements the HTTP API for inspecting a lock server and force-releasing locks:
//
//	GET    /status                   the node, its peers, counters and limits
//	GET    /keys?prefix=&limit=…     keys that are held or waited for, paginated
//	GET    /keys/{key}               one key with its holders and its queue
//	GET    /browse?delimiter=…       like /keys, but sorted, and grouped by prefix
//	GET    /contended?limit=         the keys with the longest waits and the most waiters
//	GET    /history?key=&since=…     long waits, runs, expiries and forced releases, newest first
//	GET    /history/contended?limit= the keys with the most waiting in the last hour and day
//	GET    /history/series           the load in the last 24 hours
//	GET    /pools?limit=             the pools, with their members, holders and waiters
//	GET    /usages                   each identity's usage and limits
//	GET    /denials?limit=           recently denied requests
//	GET    /may?identity=&op=&key=   a dry run of the access rules
//	GET    /events?prefix=&kinds=    lock and role changes, as server-sent events
//	DELETE /keys/{key}?token=        force-releases the lock that has this token
//	DELETE /keys/{key}?through=      force-releases the key's locks up to this token
//	DELETE /keys/{key}?waiter=       removes a waiter from the queue of a key or a pool
//
// With holder=, /keys selects the keys of a client by its identity, ID, name or address. /browse is for
// people, and so takes any part of these, in any case. With contains=, /browse and /history select the
// keys that have a text anywhere.
//
// The [Handler] does not depend on Caddy. The admin endpoint and the status page each mount one.
// Clients can decode responses into the types of this package.
//
// # Clusters
//
// A standby passes the requests about keys to the active node. Every node merges the history routes with
// the responses of its peers, and uses its copies of the records of those that do not answer. The other node
// runs the same route, through [Answer]. With local=true, a node asks no other.
//
// # JSON
//
// Durations are seconds, rounded to milliseconds. Tokens and generations are strings, because
// they do not fit a JavaScript number. A key that is not valid UTF-8 is also given in base64.
// An error is {"error": "…"}.
//
// # Keys in paths
//
// Percent-encode a key, including its slashes, because proxies and muxes clean paths that contain
// "//" or "/../". Browsers remove the keys "." and ".." from a path even when they are encoded.
// The form /keys/?key=.. works for every key.
package api
