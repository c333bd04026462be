// Package mutants builds this module with some source lines changed, without touching the files.
//
// Its own tests inject each fault of mutants.txt and require the test named with it to fail.
// Other tests use the same patch format to build variants of the server, such as a future release.
package mutants
