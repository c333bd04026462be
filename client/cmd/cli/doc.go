// Package cli has the parts that all subcommands of caddylock share: exit codes,
// signals, arguments, help and suggestions. It is exported only for caddylock and the plugin, and its API
// may change.
//
// Standard output carries only results. A failure is one line on standard error and a specific exit
// code.
//
// Help texts call the program "caddylock". Usage lines and messages use [System.Name], the name
// that the user typed.
package cli
