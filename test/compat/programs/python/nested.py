"""A worker calls a decorated function inside a lock, before and after it has lost that lock."""

from caddylock import Client, LockLost

locks = Client.from_env()


@locks.lock_any(["partner/0", "partner/1"])
def call_partner():
    print("called")


try:
    with locks.lock("customer", lease=3) as customer:
        call_partner()
        with Client.from_env() as operator:
            operator.release("customer", customer.token)
        customer.lost.wait()
        call_partner()
except LockLost:
    print("lost")
call_partner()

# > called
# > lost
# > called
