"""The common part of the conformance drivers. test/conformance/drivers.md has the protocol."""

import logging
import os
import threading
import time
from urllib.parse import quote, unquote_plus

import caddylock

logging.getLogger("caddylock").addHandler(logging.NullHandler())


class BodyError(Exception):
    """The body of a scoped lock was told to fail."""


OUTCOMES = {
    BodyError: "failed",
    ValueError: "invalid",
    caddylock.LockLost: "lost",
    caddylock.LockReleased: "released",
    caddylock.ClientClosed: "closed",
    caddylock.AcquireCancelled: "cancelled",
    caddylock.LockTimeout: "timeout",
    caddylock.NotHeld: "not-held",
    caddylock.Refused: "refused",
    caddylock.Unavailable: "unavailable",
    caddylock.LeaseTooShort: "lease-too-short",
}
TIMES = {"lease", "margin", "wait", "at_least", "at_most", "block", "interval", "monitor"}
TIMES |= {"ping_interval", "ping_timeout", "dial_timeout", "unavailable_after"}


def convert(name, value):
    if name in TIMES:
        return int(value) / 1000
    if name in ("limit", "token", "take"):
        return int(value)
    if name in ("renew", "shared", "fail", "stubborn", "elsewhere", "background", "tls"):
        return value == "true"
    if name in ("addr", "keys", "any"):
        return value.split(",") if value else []
    return value


def parse(line):
    """Return the ID, the name of the method and the keyword arguments of a command."""
    call, verb, *words = line.split()
    fields = {}
    for word in words:
        name, _, value = word.partition("=")
        name = name.replace("-", "_")
        fields[name] = convert(name, unquote_plus(value, errors="surrogateescape"))
    if verb in ("acquire", "run", "campaign", "spread"):
        fields["call"] = call
    return call, verb.replace("-", "_"), fields


def answer(call, outcome, **fields):
    words = [call, outcome, *(f"{name}={quote(str(value))}" for name, value in fields.items())]
    os.write(1, " ".join(words).encode() + b"\n")


def answer_result(call, result, outcome="ok"):
    fields = {"token": 0, "holders": 0, "age": 0, "name": "", "note": ""}
    if isinstance(result, dict):
        fields = result
    elif hasattr(result, "tokens"):
        fields = {
            "token": ",".join(map(str, result.tokens.values())),
            "key": ",".join(result.tokens),
        }
    elif isinstance(result, caddylock.Status):
        fields = vars(result).copy()
        fields["left"] = round(fields.pop("lease_left") * 1000)
    elif isinstance(result, caddylock.Holder):
        fields = vars(result) | {"age": round(result.age * 1000)}
    answer(call, outcome, **fields)


def answer_term(call, outcome, term):
    answer(call, outcome, key=term.key, token=term.token, at=time.time_ns() // 1_000_000)


def answer_error(call, error):
    outcome = next((name for kind, name in OUTCOMES.items() if isinstance(error, kind)), "error")
    holder = getattr(error, "holder", None)
    answer(
        call,
        outcome,
        message=error,
        code=getattr(error, "code", ""),
        holder=holder.name if holder else "",
        note=holder.note if holder else "",
    )


def expect_no_thread():
    if any(thread.name == "caddylock" for thread in threading.enumerate()):
        raise RuntimeError("the client's thread remains")


class Commands:
    """The commands that only pass their fields on. With asyncio they may return a coroutine."""

    def __init__(self, kind):
        self.kind = kind
        self.client = None
        self.locks = {}
        self.elections = {}

    def open(self, addr=(), **options):
        tls = {name[4:]: options.pop(name) for name in list(options) if name.startswith("tls_")}
        if tls:
            options["tls"] = caddylock.TLS(**tls)
        self.client = self.kind(addr, **options)
        return self.connect()

    def open_env(self):
        self.client = self.kind.from_env()
        return self.connect()

    def form(self, name, **fields):
        """Call the client's method for one key, for several, or for a pool."""
        if "any" in fields:
            method = getattr(self.client, name + ("_some" if "take" in fields else "_any"))
            return method(fields.pop("any"), **fields)
        return getattr(self.client, name + "_all" if "keys" in fields else name)(**fields)

    def new_election(self, kind, call, **fields):
        def report(error):
            answer(call, "reported", message=repr(error))

        self.elections[call] = kind(self.client, on_error=report, **fields)
        return self.elections[call]

    def fake(self):
        from caddylock.testing import FakeServer  # It would slow every start.

        return {"addr": FakeServer().listen()}

    def release(self, lock):
        return self.locks[lock].release()

    def renew(self, lock, lease=None):
        return self.locks[lock].renew(lease)

    def detach(self, lock):
        self.locks[lock].detach()

    def check(self, lock, block=0):
        time.sleep(block)
        self.locks[lock].check()

    def release_token(self, key, token):
        return self.client.release(key, token)

    def renew_token(self, key, token, lease):
        return self.client.renew(key, token, lease)

    def query(self, key):
        return self.client.query(key)

    def holder(self, key):
        return self.client.holder(key)
