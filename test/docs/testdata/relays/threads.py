import socket
import sys
import threading
from types import SimpleNamespace

from caddylock import Client
from caddylock.election import Term
from caddylock.spread import Spread


def call(*words: object) -> list[str]:
    host, port = sys.argv[1].split(":")
    with socket.create_connection((host, int(port))) as conn, conn.makefile("rw") as stream:
        print(*words, file=stream, flush=True)
        return stream.read().split()


sys.modules["outbox"] = SimpleNamespace(
    next_batch=lambda shard: call("next", shard),
    send=lambda message, token: call("send", token, message),
    mark_sent=lambda batch, token: call("mark", token, *batch),
)
__name__ = "relay"  # The form must not start its own replica.

# FORM


def work(term: Term) -> None:
    threading.Thread(target=lambda: term.ended.wait() and call("ended", term.token)).start()
    try:
        relay(term)
    finally:
        call("returned", term.token)


spreads = []
for command, *arguments in map(str.split, sys.stdin):
    if command == "stop":
        threading.Thread(target=spreads.pop(0).stop).start()
    else:
        address, lease = arguments
        spreads.append(Spread(Client(address), "g", ["a", "b"], lease=int(lease), interval=0.1))
        spreads[-1].start(work)
