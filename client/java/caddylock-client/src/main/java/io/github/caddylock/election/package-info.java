/**
 * Leader election, and the spread of keys over replicas. Start with {@link
 * io.github.caddylock.election.Election} or {@link io.github.caddylock.election.Spread}.
 */
package io.github.caddylock.election;
