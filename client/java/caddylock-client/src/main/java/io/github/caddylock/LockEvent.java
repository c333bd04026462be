package io.github.caddylock;

import java.time.Duration;
import java.time.Instant;

/**
 * A finished step in the life of a lock. See {@link LockClientBuilder#hook}.
 *
 * <p>This hook makes OpenTelemetry spans:
 *
 * <pre>{@code
 * Tracer tracer = openTelemetry.getTracer("caddylock");
 * LockClient traced = LockClient.builder().environment(System.getenv()).hook(event -> {
 *   Span span = tracer.spanBuilder("lock " + event.kind().name().toLowerCase(Locale.ROOT))
 *       .setStartTimestamp(event.start())
 *       .setAttribute("lock.key", event.key())
 *       .startSpan();
 *   if (event.error() instanceof LockTimeoutException) {
 *     span.setAttribute("lock.granted", false); // A skipped try is not an error.
 *   } else if (event.error() != null) {
 *     span.recordException(event.error()).setStatus(StatusCode.ERROR);
 *   }
 *   span.end(event.start().plus(event.duration()));
 * }).build();
 * }</pre>
 *
 * @param token the fencing token, or 0 for a failed acquire
 * @param error why the step failed, or null; a try of a held key has a {@link LockTimeoutException}
 */
public record LockEvent(
    Kind kind, String key, long token, Instant start, Duration duration, RuntimeException error) {
  /** What an event measures. Later releases may add kinds. */
  public enum Kind {
    /** The acquire of one key, including its wait. */
    ACQUIRE,
    /** An automatic renewal or a {@link Lock#renew}. */
    RENEW,
    /**
     * The time from the grant to the end of the lock. Exactly one follows each successful acquire.
     * It has an error only if the lock ended as lost.
     */
    HOLD,
    /** The request that releases a lock at the server. It fails if it reveals a loss. */
    RELEASE
  }
}
