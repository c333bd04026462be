// Package caddymodule runs the lock server inside Caddy. It converts Caddy's configuration into the
// settings of a node from package replication, and starts, reconfigures and stops that node. It
// makes no decisions about locks or cluster roles.
//
// # Modules
//
//   - [App] (lock) holds the options of one configuration. Two exist during a reload.
//   - [Handler] (layer4.handlers.lock) passes connections to the node.
//   - [Guard] (layer4.handlers.lock_guard) limits connections before their TLS handshake, and paces the handshakes.
//   - handOver (layer4.handlers.lock_hand_over) protects the visitors of a site that shares its port with locks.
//   - [Matcher] (layer4.matchers.lock) recognizes the lock protocol.
//   - [ClientMatcher] (http.matchers.lock_client) recognizes a client at the status page.
//   - [Admin] (admin.api.lock) adds routes to the admin endpoint.
//
// Three things outlive configurations, and the process has one of each. The host owns the node and
// tracks the running apps. The gate counts connections, each of which has a slot in it. The queue of
// handshakes shares out the cores.
//
// # Files
//
// Configuration:
//
//	app.go               the app's JSON fields, lifecycle methods and metrics
//	caddyfile*.go        Caddyfile syntax of the global lock block and its access block
//	settings.go          defaults and validation of limits and timeouts, the audit logger
//	cluster.go           advertise, peers and secret
//	certificate*.go      the certificates that the node serves and trusts
//	peertls.go           peer_tls and dialling peers
//	access*.go           rules, credentials, quotas, operators, and warnings about them
//	revocation.go        loading and watching crl_file
//	trust.go             what a removed CA means for open connections
//	monitor.go           the keys of scheduled jobs to monitor
//	typos.go             warnings about values that look like mistakes
//	placeholder.go       placeholder expansion
//	servers.go           checks of the servers that have a lock handler
//	openlistener.go      warnings about unprotected listeners
//
// Running the node:
//
//	host.go              starting, reconfiguring and stopping the node
//	retain.go            keeping the node for running requests after its configuration has stopped
//	exit.go              stopping the node at an exit, after the requests that need it
//	mainthread_linux.go  keeping the main thread free for signals
//	nodeid.go            the node's ID and paths in Caddy's data directory
//	filelock.go          keeping a second process out of that directory
//	owner_*.go           naming the owner of a file that cannot be opened
//	claims.go            when addresses are claimed against other processes
//	matcher.go, guard.go, handler.go
//	                     the layer4 modules, in the order that a connection passes them
//	pace.go              making the guard's connections wait for their turn
//	conn.go              a layer4 connection as the node sees it
//	frontend.go          how HTTP handlers use the node, and which of them are doors
//	admin*.go            admin routes
//	operatorauth.go      identifying the operator behind an HTTP request
//	clientmatcher.go     routing a client's HTTP request past the operators' login
//	inuse.go             state for the tests' leak checks
//
// Subpackages:
//
//	api                  HTTP API behind the admin routes and the status page
//	httplock             the lock directive and the lock_api HTTP handler
//	statuspage           the lock_status HTTP handler
//	command              registers the subcommands of caddylock with Caddy
//	internal/admission   the gate, which limits and evicts connections
//	internal/claim       exclusive claims on listen addresses
//	internal/expect      refusing a request that has sent Expect: 100-continue
//	internal/handshake   the queue in which TLS handshakes take turns
//	internal/inflight    the HTTP requests that an exit waits for
//	internal/limits      open file and memory limits
//	internal/listeners   analysis of Caddy's servers and routes
//	internal/lockapi     the HTTP API behind the lock_api handler
//	internal/logqueue    non-blocking logging
//	internal/metrics     the Prometheus collector
//	internal/option      table-driven parsing of options
//	internal/outlier     judging which back ends fail
//	internal/requestkey  keys made from HTTP requests
//	internal/requestlock locks around HTTP requests
//	internal/requestmemory
//	                     the memory budget of waiting HTTP requests
//	internal/routing     a handler's view of the routes around it
//
// # Lifecycle
//
//	               Caddy calls            App and host                  node
//	load           Provision              validate, claim addresses
//	               Start                  add the app, lock the file    Start
//	reload         new: Provision, Start  add the new app               Reconfigure
//	               old: Stop, Cleanup     remove the old app            Reconfigure, if the
//	                                                                    membership changes
//	failed reload  new: [Stop,] Cleanup   remove the new app            Reconfigure with the
//	                                                                    old options
//	exit           event "stopping"       shut down, unlock the file    Shutdown
//	               Stop, Cleanup          remove the app
//
// A single node that a [FrontEnd] retains shuts down only when that releases it.
//
// # Invariants
//
//  1. Provision changes neither the node's files nor its options. It claims addresses only for a
//     configuration that is about to start.
//  2. The node uses the settings of the newest running app. Only a change of membership (joining
//     a cluster, leaving it, or a new advertised address) waits until the older apps have stopped.
//  3. The node starts only with the lock of its file, and locks each file that takes that one's place.
//     A private node also starts if it cannot write that file, and then gets no door.
//  4. A connection belongs to the node, so cleaning up a configuration does not affect it. It must
//     reconnect only if its listener loses the client's CA, and only once the reload has succeeded.
//  5. Connections leave file descriptors for the rest of the process, unless the limit is so low
//     that a burst exhausts it before the gate sees the connections.
//  6. Clients at max_connections leave enough slots for all peers.
//  7. Every open lock listener has a claim on its address.
//  8. No error or log line contains a secret.
package caddymodule
