/** A lock server in memory, for tests of code that uses locks. */
package io.github.caddylock.testing;
