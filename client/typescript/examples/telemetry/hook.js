import { metrics, SpanStatusCode, trace } from "@opentelemetry/api";

/**
 * Returns a hook that records a span for each step of a lock, and a histogram of waits. Start the
 * OpenTelemetry SDK first, and then call `LockClient.fromEnv({ hook: telemetryHook() })`.
 * @returns {import("caddylock").Hook}
 */
export function telemetryHook() {
  const tracer = trace.getTracer("caddylock");
  const waits = metrics.getMeter("caddylock").createHistogram("lock.wait", { unit: "ms" });

  return ({ kind, key, start, duration, error, skipped = false }) => {
    const span = tracer.startSpan(`lock ${kind}`, { startTime: new Date(start) });
    span.setAttributes({ "lock.key": key, "lock.skipped": skipped });
    if (error && !skipped) span.setStatus({ code: SpanStatusCode.ERROR, message: String(error) });
    span.end(new Date(start + duration));

    // The key is left out, because each key would add a series.
    if (kind === "acquire" && !skipped) waits.record(duration, { "lock.granted": !error });
  };
}
