package commands

import (
	"slices"
	"strconv"
	"strings"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// withLocks sets LOCK_KEY and LOCK_TOKEN for the first lock, LOCK_KEY_2 and LOCK_TOKEN_2 for the
// second, and so on. It removes all pairs of an enclosing wrapper, which may have had more keys.
func withLocks(environ []string, locks []*client.Lock) []string {
	environ = slices.Clone(environ)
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
