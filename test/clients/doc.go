// Package clients runs the unit tests of the Python, TypeScript and Java clients.
package clients
