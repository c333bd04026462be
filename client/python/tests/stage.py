"""A core in virtual time, with the test in the role of the servers."""

from caddylock._arguments import Terms
from caddylock._core.acquire import Acquire
from caddylock._core.caller import Caller
from caddylock._core.core import Core
from caddylock._settings import Settings


class Stage:
    def __init__(self, addresses="a", **options):
        self.core = Core(Settings(addresses, {"ping_interval": 1000, **options}), 0)
        self.hellos = {"a:7301": "active - 1", "b:7301": "standby a:7301 1"}
        self.sent, self.dials = [], []
        self.advance(0)

    def advance(self, seconds):
        core, end = self.core, self.core.now + seconds
        while core.pool.changed or core.timers.due <= end:
            if core.pool.changed:
                self.serve(core.pool.changed.popitem()[0])
            else:
                core.now = max(core.now, core.timers.due)
                core.express.enrol()
                core.timers.fire(core.now)
        core.now = end

    def serve(self, connection):
        if not connection.number and not connection.error:
            self.dials.append((connection.address, self.core.now))
            if hello := self.hellos.get(connection.address):
                connection.hello(self.core.settings.access_token.current())
                connection.out.clear()
                connection.receive(f"H lock/1 {hello}\nF monitor\n".encode())
            else:
                connection.close("refused")
        self.sent += [(connection, line.decode()) for line in b"".join(connection.out).splitlines()]
        connection.out.clear()

    def start(self, operation):
        operation.start()
        self.advance(0)
        return operation

    def acquire(self, key=b"k", **options):
        return self.start(
            Acquire(self.core.holds, Caller(None, None, None, None), key, Terms(options))
        )

    def hold(self, key=b"k", **options):
        acquire = self.acquire(key, **options)
        self.reply(f"A 7 {key.decode()}")
        return acquire.holds[0]

    def reply(self, line, to=-1):
        connection, request = self.sent[to]
        tag = request.split()[0][1:].partition("+")[0]
        connection.receive(f"{line[0]}{tag}{line[1:]}\n".encode())
        self.advance(0)

    def lines(self):
        return [line for _, line in self.sent]
