// Package logline protects a lock server's log from its clients and peers.
//
//   - [Printable] escapes text that a terminal would interpret.
//   - [Budget] limits the lines that clients cause, and summarizes the suppressed ones.
//   - [Limiter] counts repeated lines about a few subjects, such as peers.
package logline
