// Package docs tests the manual. Links and anchors resolve, no link leads into testdata, and an index
// lists every page. Every caddy and caddylock command in a page exists with its flags, and the
// tutorial, the examples and the pages' walkthroughs run. The plugin's doc comments suit the
// module pages of caddyserver.com.
//
// TestOrdinaryDayIsQuiet runs the recipes together on one cluster, and fails on any noise.
//
// Checks that compare a page with code, such as the checks of Caddyfile snippets and metrics, are in
// the package that has the code. Package logs has those of log messages.
package docs
