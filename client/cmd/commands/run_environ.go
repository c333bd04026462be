package commands

import (
	"slices"
	"strconv"
	"strings"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// withLocks sets LOCK_KEY and LOCK_TOKEN for the first lock, LOCK_KEY_2 and LOCK_TOKEN_2 for the
// second, and so on. It removes all pairs of an enclosing wrapper, which may have had more keys.
func withLocks(environ []string, locks []*client.Lock) []string {
	environ = withKeyList(environ, locks)
	for i := 0; ; i++ {
		key, token := lockVariables(i)
		if i >= len(locks) && !slices.ContainsFunc(environ, sets(token)) {
			return environ
		}
		environ = slices.DeleteFunc(environ, sets(key))
		environ = slices.DeleteFunc(environ, sets(token))
		if i < len(locks) {
			environ = append(environ, key+"="+locks[i].Key(), token+"="+wire.FormatToken(locks[i].Token()))
		}
	}
}

// withKeyList returns a copy of environ in which LOCK_KEYS has one word for each key.
func withKeyList(environ []string, locks []*client.Lock) []string {
	const variable = "LOCK_KEYS"
	var words []string
	for _, lock := range locks {
		words = append(words, cli.QuoteKey(lock.Key()))
	}
	environ = slices.DeleteFunc(slices.Clone(environ), sets(variable))
	return append(environ, variable+"="+strings.Join(words, " "))
}

// lockVariables returns the names of the variables for the lock at index i.
func lockVariables(i int) (key, token string) {
	suffix := ""
	if i > 0 {
		suffix = "_" + strconv.Itoa(i+1)
	}
	return "LOCK_KEY" + suffix, "LOCK_TOKEN" + suffix
}

// sets returns a function that reports whether an entry of the environment sets variable.
func sets(variable string) func(entry string) bool {
	return func(entry string) bool { return strings.HasPrefix(entry, variable+"=") }
}
