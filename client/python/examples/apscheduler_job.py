"""Run this program on several machines. One of them sends the digest each night."""

from datetime import timedelta

from apscheduler.schedulers.blocking import BlockingScheduler

from caddylock import Client, LockTimeout

locks = Client.from_env()
scheduler = BlockingScheduler(timezone="UTC")


# A job that starts later than at_least would run again, so keep the grace time well below it.
@scheduler.scheduled_job("cron", hour=3, id="digest", misfire_grace_time=60)
def send_digest():
    try:
        with locks.lock("billing/digest", wait=0, at_least=timedelta(minutes=5)) as lock:
            print(f"sending the digest with token {lock.token}")
    except LockTimeout as held:
        print(f"skipping the digest: {held}")


if __name__ == "__main__":
    scheduler.start()
