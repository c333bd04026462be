/**
 * Distributed locks with leases and fencing tokens. Start with {@link
 * io.github.caddylock.LockClient}.
 *
 * <p>A <em>lease</em> is how long the server keeps a lock without a renewal. A <em>wait</em> is how
 * long an acquire queues for a held key. Both are rounded up to whole milliseconds. A key has 1 to
 * 1,024 bytes in UTF-8, none of them NUL, CR or LF.
 *
 * <p>Invalid arguments throw {@link IllegalArgumentException} before anything is sent. No argument
 * may be null.
 */
package io.github.caddylock;
