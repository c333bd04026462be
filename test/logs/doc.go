// Package logs finds the log calls in the server's source. It checks them, and generates the table of
// docs/reference/logs.md.
package logs

//go:generate go test -run TestManualListsEachLineWithItsEvent -write-tables
