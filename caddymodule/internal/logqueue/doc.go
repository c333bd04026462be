// Package logqueue writes a log in the background, so that blocked output never blocks the caller.
//
// The node logs while it holds mutexes. If a full pipe or a hung disk blocked it there, it would
// stop sending heartbeats but keep granting locks while a standby takes over.
package logqueue
