/**
 * Lets a SQL database reject the writes of a program that has lost its lock. Start with {@link
 * io.github.caddylock.fence.SqlGuard}.
 *
 * <p>Only this package needs the module {@code java.sql}. A module that uses it must require that
 * module itself.
 */
package io.github.caddylock.fence;
