package io.github.caddylock.internal.core;

/**
 * The position of a lock among the holders of its key.
 *
 * @param place from 1 for the smallest token, or 0 if the lock does not hold the key
 */
public record Rank(int place, int holders) {}
