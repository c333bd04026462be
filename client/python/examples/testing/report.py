"""An application that makes its own client from the environment."""

from collections.abc import Callable

from caddylock import Client, LockTimeout

locks = Client.from_env()


def send_report(render: Callable[[], object], send: Callable[[object], object]) -> bool:
    """Send the report at most once an hour, and return whether this call has sent it."""
    try:
        with locks.lock("billing/report", wait=0.1, at_least=3600) as lock:
            report = render()
            lock.check()
            send(report)
    except LockTimeout:
        return False
    return True
