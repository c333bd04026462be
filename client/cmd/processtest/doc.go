// Package processtest tests the commands as processes, against a real server. It is a package of its
// own because that server is Caddy, which "go mod tidy" would fetch for the users of a package whose
// tests import it.
//
// The same commands are in two programs. With CADDYLOCK_FULL_TESTS=ci the tests run caddylock, which
// starts much faster. They run "caddy lock" with CADDYLOCK_FULL_TESTS=1, with CADDYLOCK_BINARY, and under
// the race detector. TestCaddylock always compares the two.
package processtest
