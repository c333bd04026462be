"""An engine inside an asyncio event loop.

Reliance: A loop that closes drops its readers and timers. asyncio has no hook for that. See
test_each_loop_releases_its_locks_when_it_closes.
"""

import asyncio
import contextvars
import threading
import weakref
from functools import partial
from math import inf

from .. import _clock
from .._core.core import Close
from .._core.operation import Operation
from .._core.release import RELEASE_TIMEOUT
from .._core.wire import MAX_TIME
from .._settings import Settings
from .engine import Engine
from .runner import Runner
from .threaded import ThreadEngine


class LoopEngine(Engine):
    """Needs no thread and no task, because the loop watches the descriptor of the selector.

    The sockets are not the loop's transports, so they can release locks after it has closed.
    """

    def __init__(self, settings: Settings, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(settings)
        self._loop = loop
        self._timer: asyncio.TimerHandle | threading.Timer | None = None
        self._timer_due = inf
        self._context = contextvars.Context()  # Callbacks must not retain a caller's variables.
        reader = partial(self._poll)  # Only the loop refers to this object.
        try:
            self._fd: int = getattr(self.selector, "fileno")()  # noqa: B009
            self._context.run(loop.add_reader, self._fd, reader)
        except (AttributeError, NotImplementedError):
            self._dispose()
            raise NotImplementedError from None
        # asyncio has no hook for the end of a loop, but a loop that closes drops its readers.
        self._on_loop_end = weakref.finalize(reader, self.close)
        self._on_loop_end.atexit = False
        self._ring()

    def submit(self, operation: Operation, loop: object = None) -> None:
        if loop is not self._loop or self._disposed:
            if not self._loop.is_running():
                self._finish_if_possible(operation)
            self.post(operation.start)
            return
        self._queue.append(operation)
        if not self._step_requested:  # The requests of one iteration share a write.
            self._loop.call_soon(self._start_queued, context=self._context)
            self._step_requested = True

    def _finish_if_possible(self, operation: Operation) -> None:
        if not (self._disposed or self._loop.is_closed() or isinstance(operation, Close)):
            raise RuntimeError("the lock belongs to another event loop, which is not running")
        self.close()

    def _start_queued(self) -> None:
        self._turn(reads=self.core.timers.due <= self.clock())

    def _poll(self) -> None:
        self._turn(reads=True)

    def _clear_timer(self) -> None:
        self._timer_due = inf

    def _on_timer(self) -> None:
        self._clear_timer()
        self._poll()

    def _turn(self, *, reads: bool) -> None:
        if self._disposed:
            return
        try:
            self._step(self.selector.select(0) if reads else ())
            if self.core.closed:
                self._leave_loop()
            elif self._due() < self._timer_due:
                self._set_timer()
        except BaseException as error:  # The next turn recovers, and sets the timer again.
            self._clear_timer()
            self._ring()
            self._note_interruption(error)
            raise

    def _set_timer(self) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer_due = self._due()
        if _clock.may_freeze():
            self._timer = threading.Timer(self._time_to_sleep(), self.post, [self._clear_timer])
            self._timer.daemon = True
            self._timer.start()
        else:
            self._timer = self._loop.call_later(self._time_to_sleep(), self._on_timer)

    def _leave_loop(self) -> None:
        self._on_loop_end.detach()
        if self._timer:
            self._timer.cancel()
        if not self._loop.is_closed():
            self._loop.remove_reader(self._fd)
        self._dispose()

    def close(self) -> None:
        if self.forked() or self._disposed:
            return
        if self._loop.is_running():  # in a daemon thread, while the interpreter exits
            done = threading.Event()
            self.post(lambda: Close(self.core).then(done.set))
            done.wait(RELEASE_TIMEOUT)
            return
        # No block can end in a stopped loop, but work that it has given to a thread may go on.
        self.post(lambda: Close(self.core, lambda _: True).then(self.core.shut_down))
        while not self.core.closed:
            self._step(self.selector.select(self._time_to_sleep()))
        self._leave_loop()


def new_engine(settings: Settings) -> Engine:
    """Return an engine for the running loop."""
    loop = asyncio.get_running_loop()
    try:
        return LoopEngine(settings, loop)
    except NotImplementedError:  # On Windows a loop cannot watch a selector.
        engine = ThreadEngine(settings)
        _close_with(loop, engine)
        return engine


_thread_engines: dict[asyncio.AbstractEventLoop, weakref.WeakSet[Engine]] = {}


def _close_with(loop: asyncio.AbstractEventLoop, engine: Engine) -> None:
    """Close an engine when the loop closes, which makes the loop drop its timers."""
    if loop not in _thread_engines:
        _thread_engines[loop] = weakref.WeakSet()
        timer = loop.call_later(MAX_TIME, lambda: None, context=contextvars.Context())
        weakref.finalize(timer, _close_thread_engines, loop).atexit = False
    _thread_engines[loop].add(engine)


def _close_thread_engines(loop: asyncio.AbstractEventLoop) -> None:
    for engine in list(_thread_engines.pop(loop)):
        engine.finish()


def start(
    runner: Runner, operation: Operation, loop: asyncio.AbstractEventLoop | None = None
) -> asyncio.Future[None]:
    """Start an operation in the running loop. Cancelling the returned future does not affect it."""
    loop, ident = loop or asyncio.get_running_loop(), threading.get_ident()
    future: asyncio.Future[None] = loop.create_future()
    operation.on_report = partial(_resolve, future, ident)
    runner.submit(operation, loop)
    return future


def _resolve(future: asyncio.Future[None], ident: int) -> None:
    try:
        if threading.get_ident() != ident:
            future.get_loop().call_soon_threadsafe(lambda: _resolve(future, threading.get_ident()))
        elif not future.done():
            future.set_result(None)
    except RuntimeError:  # The loop has closed.
        pass
