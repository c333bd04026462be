/**
 * The client's state machines, without threads, sockets or a clock of their own. Not part of the
 * API.
 *
 * <ol>
 *   <li>All state belongs to the mutex of the {@link io.github.caddylock.internal.core.Reactor}.
 *   <li>Nothing here blocks or calls the user's code.
 *   <li>Every instant and every {@code long} duration is in nanoseconds on the reactor's clock.
 *   <li>Every operation reports its outcome exactly once.
 * </ol>
 */
package io.github.caddylock.internal.core;
