// Package input parses the addresses, numbers, durations, dates and secrets that users type. The
// plugin, the command line and the Go client share it, so that they all accept the same forms.
//
// Any text with one clear meaning is accepted, even with typographic quotes, full-width digits or
// invisible characters from copy and paste. For other text, the error says what is wrong and what
// to write instead. Errors never contain a secret.
package input
