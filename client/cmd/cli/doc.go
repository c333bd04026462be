// Package cli has the parts that all subcommands of caddylock and "caddy lock" share: exit codes,
// signals, arguments, help and suggestions. It is exported only for these two programs, and its API
// may change.
//
// Standard output carries only results. A failure is one line on standard error and a specific exit
// code.
//
// Help texts call the program "caddy lock", and [System.SetUp] substitutes the name that the user
// typed. Messages use [System.Name].
package cli
