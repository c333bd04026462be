// Package conformance plays the same scenarios to every client. README.md describes their language,
// and test/conformance/drivers.md the drivers.
//
//	scenario ─► play ─► driver process ◄─► proxy ◄─► node ◄─► node
//	              └───► rival ◄───────────────────────┘
//
// A play is one scenario with one client. Plays that run at once share nothing.
package conformance
