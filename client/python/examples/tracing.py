"""Makes an OpenTelemetry span of each step of a lock. It needs opentelemetry-api."""

from opentelemetry import trace

from caddylock import Client, Event, LockTimeout


def record(event: Event) -> None:
    span = trace.get_tracer("caddylock").start_span(
        f"lock.{event.kind}", start_time=int(event.start * 1e9), attributes={"lock.key": event.key}
    )
    if isinstance(event.error, LockTimeout):  # A held key is normal, as for a skipped try.
        span.set_attribute("lock.granted", False)
    elif event.error:
        span.set_status(trace.StatusCode.ERROR, str(event.error))
    span.end(int((event.start + event.duration) * 1e9))


if __name__ == "__main__":
    with Client.from_env(hook=record) as locks, locks.lock("billing/report"):
        pass
