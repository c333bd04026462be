/** Leader election. Start with {@link io.github.caddylock.election.Election}. */
package io.github.caddylock.election;
