// Package docs tests the Markdown files: links and anchors resolve, the README lists every page,
// and the claims quoted in docs/promises.md are still made.
//
// Checks that compare a page with code, such as the checks of Caddyfile snippets, log messages and
// metrics, are in the package that has the code.
package docs
