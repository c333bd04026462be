// Package statuspage serves a web page for the lock server in this process. It shows the cluster's
// health, who waits for whom, and the keys, pools, jobs and history. The page judges nothing itself:
// problems and their severities come from the server. The Caddyfile directive is lock_status.
//
// The page is embedded from the directory page. It is plain HTML, CSS and JavaScript modules, with
// no build step. typecheck/check.sh checks the scripts against the API's Go types.
//
// The page's data comes from package api, which is mounted beside it:
//
//	GET    ./                    the page
//	GET    ./status, ./keys, …   the API
//	GET    ./links               the configured URLs of the nodes' pages
//	DELETE ./keys/{key}?token=   only with force_release
//	DELETE ./keys/{key}?waiter=  the same
//	POST   ./handoff, ./drain, … only with handoff
//
// # Security
//
// The page shows keys, clients and tokens, and without access rules a token is enough to release
// a lock. Protect the route, for example with basic_auth. Under access rules, the login or
// certificate must identify an operator, whose rights then apply. [Handler.Admit] has the exceptions.
//
// The page defends itself against other web sites and against hostile keys and client IDs:
//
//   - Force-release requires DELETE, and cross-origin requests are rejected, because the browser
//     would attach the operator's credentials.
//   - The page loads only its own scripts and styles, and renders client data only as text.
package statuspage
