"""Run beat on several machines. Each queues the digest every night, and one task sends it.

Set CELERY_BROKER_URL and LOCK_ADDR, and start `celery -A celery_beat worker --beat`.
"""

from datetime import timedelta

from celery import Celery
from celery.schedules import crontab

from caddylock import Client, LockTimeout

locks = Client.from_env()  # Each forked worker process opens its own connections.
app = Celery("digest")
app.conf.beat_schedule = {
    "digest": {
        "task": "send_digest",
        "schedule": crontab(hour=3, minute=0),
        # A copy that waits in the queue for longer than at_least would run again.
        "options": {"expires": 30 * 60},
    },
}


@app.task(name="send_digest", bind=True)
def send_digest(task):
    try:
        with locks.lock(
            "billing/digest",
            wait=0,
            at_least=timedelta(hours=1),
            monitor=timedelta(hours=26),  # A failed or missed night raises an alert.
            note=f"task {task.request.id}",  # The skipped copies log which one ran.
        ) as lock:
            print(f"sending the digest with token {lock.token}")
    except LockTimeout as held:
        print(f"skipping the digest: {held}")
