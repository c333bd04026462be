"""Exits, forks, real signals and gevent, each in an interpreter of its own."""

import pytest

from caddylock import Status
from support import run_program

GEVENT = "import gevent.monkey; gevent.monkey.patch_all()"
START = """
    import asyncio, os, signal, sys, threading
    from caddylock import Client, aio
    from support import until
    locks, aio_locks = Client.from_env(), aio.Client.from_env()
"""
ENDINGS = {
    "a held lock": "locks.acquire('k')",
    "a waiting daemon thread": """
        import contextlib, caddylock
        def wait():
            with contextlib.suppress(caddylock.ClientClosed):
                locks.acquire('k')
        wait()
        threading.Thread(target=wait, daemon=True).start()
        until(lambda: locks.query('k').waiters)
    """,
    "a stopped loop": """
        import warnings
        warnings.filterwarnings('ignore', category=ResourceWarning)
        asyncio.new_event_loop().run_until_complete(aio_locks.acquire('k'))
    """,
    "a loop in a daemon thread": """
        loop = asyncio.new_event_loop()
        threading.Thread(target=loop.run_forever, daemon=True).start()
        asyncio.run_coroutine_threadsafe(aio_locks.acquire('k'), loop).result()
    """,
    "sys.exit in a task": """
        async def main():
            await aio_locks.acquire('k')
            sys.exit()
        asyncio.run(main())
    """,
}


@pytest.mark.parametrize("ending", ENDINGS)
def test_an_exit_leaves_no_lock(address, rival, ending):
    run_program(address, START, ENDINGS[ending])
    assert rival.query("k") == Status(0, 0, 0)


def test_an_exit_tells_a_block_and_waits_for_it(address, rival):
    program = """
        import contextlib, socket, caddylock
        def work():
            with contextlib.suppress(caddylock.ClientClosed), locks.lock('k', lease=600) as lock:
                entered.set()
                lock.lost.wait()
                with socket.create_connection(os.environ['LOCK_ADDR'].split(':')) as server:
                    server.sendall(b'Q k\\n')
                    print(str(lock.token).encode() in server.recv(100))
        entered = threading.Event()
        threading.Thread(target=work, daemon=True).start()
        entered.wait()
    """
    assert run_program(address, START, program) == "True\n"
    assert not rival.holder("k")


@pytest.mark.parametrize("wait", ["locks.acquire('k')", "asyncio.run(aio_locks.acquire('k'))"])
def test_ctrl_c_withdraws_an_acquire(address, wait):
    program = f"""
        def press():
            until(lambda: locks.query('k').waiters)
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
        signal.signal(signal.SIGINT, signal.default_int_handler)
        locks.acquire('k')
        threading.Thread(target=press).start()
        try:
            {wait}
        except KeyboardInterrupt:
            until(lambda: not locks.query('k').waiters)
            print('withdrawn')
    """
    assert run_program(address, START, program) == "withdrawn\n"


@pytest.mark.parametrize("patch", ["", GEVENT], ids=["threads", "gevent"])
def test_a_forked_child_starts_anew_and_leaves_the_parent_alone(address, patch):
    program = """
        with locks.lock('parent') as lock:
            if not (child := os.fork()):
                assert lock.lost.wait() and not lock.held
                locks.acquire('child')
                sys.exit()
            assert os.waitpid(child, 0)[1] == 0
            lock.renew()
            print(locks.holder('child'))
    """
    assert run_program(address, patch, START, program) == "None\n"


def test_a_greenlet_that_waits_for_a_loss_sleeps_on_in_a_forked_child(address):
    program = """
        from unittest import mock
        lock = locks.acquire('parent', lease=600)
        looks = mock.Mock(wraps=lock._time_left)
        lock.lost._time_left = looks
        with mock.patch('caddylock._sync._MAX_PAUSE', 0.001):
            waiter = gevent.spawn(lock.lost.wait)
            until(lambda: looks.called)
            if not (child := os.fork()):
                looks.reset_mock()
                until(lambda: waiter.dead or looks.call_count > 10)
                os._exit(waiter.dead)
            assert os.waitpid(child, 0)[1] == 0
    """
    run_program(address, GEVENT, START, program)


def test_greenlets_take_turns_and_can_be_killed(address, rival):
    program = """
        work = locks.lock('k')(gevent.sleep)
        gevent.joinall([gevent.spawn(work) for _ in range(50)], raise_error=True)
        locks.acquire('k')
        waiter = gevent.spawn(work)
        until(lambda: locks.query('k').waiters)
        waiter.kill()
        until(lambda: not locks.query('k').waiters)
    """
    run_program(address, GEVENT, START, program)
    assert not rival.holder("k")
