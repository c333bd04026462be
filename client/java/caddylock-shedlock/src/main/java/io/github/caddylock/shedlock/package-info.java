/** Keeps ShedLock's locks on a caddylock server. */
package io.github.caddylock.shedlock;
