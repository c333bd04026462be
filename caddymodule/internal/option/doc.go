// Package option parses Caddyfile blocks from a table of options, and the matching JSON.
//
// Each error says what is wrong and shows a valid example. Errors are sentences without a subject,
// such as "has no value". Every enclosing block prefixes its own name, so the operator reads "lock
// option max_lease has no value".
package option
