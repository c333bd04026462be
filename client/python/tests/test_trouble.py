"""A program in trouble, in an interpreter of its own: its log fails, or its memory is full.

The program can move its client's clock, so no verdict depends on the machine's speed.
"""

import pytest

from support import run_program

GEVENT = "import gevent.monkey; gevent.monkey.patch_all()"
START = """
    import asyncio, contextlib, io, logging, os, selectors, socket, sys, threading, time
    from unittest import mock
    import caddylock
    from caddylock import Client, LockLost, Unavailable, _clock, aio
    from caddylock.election import AsyncElection, Election
    from lockserver import lockserver
    from support import LONG, PATIENCE, eventually, until

    skipped, real_clock = [], _clock.lease_clock()
    _clock.lease_clock = lambda: lambda: real_clock() + sum(skipped)
    MARGIN = LONG / 4  # It exceeds PATIENCE, so a holder that is told in time has lease left.
    OPTIONS = {'ping_interval': 0.05, 'ping_timeout': PATIENCE}

    log, strikes, trouble = logging.getLogger('caddylock'), [], contextlib.ExitStack()

    def failing(kind):
        def fail(*_, **__):
            strikes.append(kind)
            raise kind()
        return fail

    def add_handler(level, emit):
        handler = logging.Handler()
        handler.emit = emit
        log.setLevel(level)
        log.addHandler(handler)
        trouble.callback(log.removeHandler, handler)
        trouble.enter_context(contextlib.redirect_stderr(io.StringIO()))

    def fill_memory(owner, name):
        original, fail = getattr(owner, name), failing(MemoryError)
        def call(*arguments):
            ours = sys._getframe(1).f_globals['__name__'].startswith('caddylock')
            return fail() if ours else original(*arguments)
        trouble.enter_context(mock.patch.object(owner, name, call))
        trouble.enter_context(mock.patch.object(logging.Logger, 'makeRecord', fail))
        trouble.enter_context(mock.patch.object(sys, 'stderr', mock.Mock(write=fail)))

    server = contextlib.ExitStack()
    def start_server():
        server.enter_context(lockserver('-listen', os.environ['LOCK_ADDR']))
    start_server()
"""
LOGS = {
    "a handler raises at INFO": "add_handler('INFO', failing(OSError))",
    "a handler raises at WARNING": "add_handler('WARNING', failing(OSError))",
    "the record factory raises": """(
        add_handler('DEBUG', print),
        trouble.enter_context(mock.patch('logging._logRecordFactory', failing(RuntimeError))),
    )""",
}
TROUBLES = {**LOGS, "memory is full": "fill_memory(socket.socket, 'recv')"}

THREADS = """
    locks, terms = Client.from_env(**OPTIONS), []
    def lead(term):
        terms.append(term)
        term.ended.wait()
        terms.append(None)
    election = Election(locks, 'leader', lease=LONG, interval=0.01)
    election.start(lead)
    lock = locks.acquire('k', lease=LONG, margin=MARGIN)
    lost = lock.lost
    until(lambda: terms)

    {trouble}
    server.close()
    skipped.append(LONG - MARGIN)
    until(lambda: threading.Event.is_set(lost) and None in terms and len(strikes) > 2)
    {meanwhile}

    trouble.close()
    log.addHandler(logging.NullHandler())
    start_server()
    until(lambda: len(terms) > 2)
    locks.acquire('later').release()
    election.stop()
    locks.close()
    server.close()
"""
FAILING_CALL = """
    with contextlib.suppress(Unavailable):
        locks.acquire('other', wait=2)
        sys.exit('there is no server')
"""
ASYNCIO = """
    async def main():
        asyncio.get_running_loop().set_exception_handler(lambda *_: None)
        locks, began, cancelled = aio.Client.from_env(**OPTIONS), [], []
        async def work(name):
            began.append(name)
            try:
                await asyncio.Event().wait()
            finally:
                cancelled.append(name)
        async def block():
            with contextlib.suppress(LockLost):
                async with locks.lock('k', lease=LONG, margin=MARGIN):
                    await work('block')
        election = AsyncElection(locks, 'leader', lease=LONG, interval=0.01)
        election.start(lambda _: work('leader'))
        task = asyncio.create_task(block())
        await eventually(lambda: len(began) == 2)

        {trouble}
        server.close()
        skipped.append(LONG - MARGIN)
        await eventually(lambda: len(cancelled) == 2 and len(strikes) > 2)

        trouble.close()
        log.addHandler(logging.NullHandler())
        start_server()
        await eventually(lambda: began.count('leader') == 2)
        await task
        await (await locks.acquire('later')).release()
        await election.stop()
        await locks.close()
    asyncio.run(main())
    server.close()
"""


@pytest.fixture
def socket_path(tmp_path, monkeypatch):
    """Return an address at which a program can start its server again."""
    monkeypatch.chdir(tmp_path)  # The path of a socket must be short.
    return "unix/lock.sock"


@pytest.mark.parametrize("trouble", TROUBLES)
def test_threads_are_told_during_trouble_and_served_after_it(socket_path, trouble):
    meanwhile = FAILING_CALL.strip() if trouble in LOGS else ""
    run_program(socket_path, START, THREADS.format(trouble=TROUBLES[trouble], meanwhile=meanwhile))


@pytest.mark.parametrize("trouble", TROUBLES)
def test_tasks_are_cancelled_during_trouble_and_served_after_it(socket_path, trouble):
    run_program(socket_path, START, ASYNCIO.format(trouble=TROUBLES[trouble]))


STUCK = {
    "a log handler blocks": """
        trouble.callback((unblocked := threading.Event()).set)
        add_handler('INFO', lambda _: strikes.append(None) or unblocked.wait())
    """,
    "no step finds memory": "fill_memory(selectors.DefaultSelector, 'select')",
}


@pytest.mark.parametrize("trouble", STUCK)
def test_a_waiting_holder_is_told_while_the_clients_thread_gets_nowhere(socket_path, trouble):
    before = """
        locks = Client.from_env(**OPTIONS)
        lock = locks.acquire('k', lease=LONG, margin=MARGIN)
        lost = lock.lost
    """
    after = """
        server.close()
        until(lambda: strikes)
        skipped.append(max(0, lock.lease_left - MARGIN - 0.2))
        began = time.monotonic()
        assert lost.wait(MARGIN) and time.monotonic() - began < PATIENCE
        assert not threading.Event.is_set(lost)

        start_server()
        log.addHandler(logging.NullHandler())
        trouble.close()
        locks.acquire('later').release()
        locks.close()
        server.close()
    """
    run_program(socket_path, START, before, STUCK[trouble], after)


@pytest.mark.parametrize("kind", ["SystemExit", "asyncio.CancelledError"])
def test_a_handler_that_raises_a_base_exception_does_not_hide_a_loss(socket_path, kind):
    program = f"""
        add_handler('WARNING', failing({kind}))
        with Client.from_env() as locks:
            lock = locks.acquire('k', lease=LONG)
            lost = lock.lost
            skipped.append(LONG)
            until(lambda: threading.Event.is_set(lost))
            locks.acquire('later').release()
        trouble.close()
        server.close()
    """
    run_program(socket_path, START, program)


def test_a_lookup_does_not_wait_for_the_start_of_its_thread(address):
    program = """
        import asyncio, os, socket, threading
        from caddylock import aio
        host, port = os.environ['LOCK_ADDR'].split(':')
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        socket.getaddrinfo = lambda *_, **__: found
        threading.Thread._bootstrap = lambda _: None  # So ends a thread that finds no memory.
        async def main():
            async with aio.Client('locks.test') as locks, locks.lock('k'):
                pass
        asyncio.run(main())
    """
    run_program(address, program)


@pytest.mark.parametrize("delivery", ["in a turn", "in the pause after an error"])
def test_gevents_kill_ends_the_clients_greenlet(socket_path, delivery):
    program = f"""
        import gc
        threading.excepthook = lambda _: None
        locks = Client.from_env(**OPTIONS)
        locks.query('k')
        ident = next(t.ident for t in threading.enumerate() if t.name == 'caddylock')
        engine = next(g for g in gc.get_objects() if id(g) == ident)
        if {delivery != "in a turn"}:
            caddylock._io.threaded._PAUSE_AFTER_ERROR = LONG
            fill_memory(socket.socket, 'recv')
            until(lambda: strikes)
            trouble.close()
        gevent.kill(engine)
        until(lambda: engine.dead)
        server.close()
    """
    run_program(socket_path, GEVENT, START, program)
