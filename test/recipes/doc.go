// Package recipes runs the manual's Go recipes with the real libraries. It is a separate module, so that
// users of the client do not inherit them. The recipe for pgx needs a database, and is in test/fencing.
//
//	go -C test/recipes test
//
// TestManualSnippetsComeFromExamples in package client checks that the manual prints this code.
package recipes
