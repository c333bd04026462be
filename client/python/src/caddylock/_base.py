"""The parts of the public API that never wait, and so are the same with and without asyncio."""

from __future__ import annotations

import os
import threading
import warnings
import weakref
from collections.abc import Callable, Iterable
from contextvars import ContextVar
from typing import TYPE_CHECKING

from ._arguments import Members, Terms
from ._core import wire
from ._core.acquire import Acquire, AcquireAll, Acquisition
from ._core.caller import Block, Caller
from ._core.members import AcquireMembers
from ._core.operation import Operation
from ._core.release import ReleaseAll, ReleaseHold
from ._errors import CLOSED, ClientClosed, LockError, LockLost
from ._hook import Trace
from ._io.runner import Runner
from ._settings import ClientOptions, Settings, from_environment

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

# These errors of a release mean that the work may have run without the lock. After any other, the
# client goes on trying or logs the failure.
ENDED_EARLY = (LockLost, ClientClosed)

# The fake servers that clients reach in memory, by the ID of their process and their address.
installed_fakes: dict[tuple[int, str], Callable[[Settings], Runner]] = {}


class BaseClient:
    """Settings, and a runner for each process and event loop that uses them."""

    _follows_fakes = False  # It is from the environment, and no fake was installed at the time.

    def __init__(self, addresses: str | Iterable[str], **options: Unpack[ClientOptions]) -> None:
        """Create a client of one server, or of the nodes of one cluster. It connects on first use.

        An address is "host:port", a bare host (port 7301), or "unix/" and the path of a socket.
        A string may list several, separated by commas. See `ClientOptions` for the options.
        """
        self._settings = Settings(addresses, options)
        self._runners: dict[object, Runner] = {}
        self._mutexes: dict[int, threading.RLock] = {}  # by process, as a fork may copy a held one
        self._closed = False
        weakref.finalize(self, _close_soon, self._runners).atexit = False

    @classmethod
    def from_env(cls, **options: Unpack[ClientOptions]) -> Self:
        """Create a client from the variables of the command line. Options override them.

        They are LOCK_ADDR (default 127.0.0.1:7301), LOCK_NAME, LOCK_ACCESS_TOKEN,
        LOCK_ACCESS_TOKEN_FILE, LOCK_TLS, LOCK_TLS_CA, LOCK_TLS_CA_DATA, LOCK_TLS_CERT,
        LOCK_TLS_KEY and LOCK_TLS_SERVER_NAME.
        """
        if installed_fakes:  # A test must not reach a real server, whatever it has loaded since.
            _, address = next(reversed(installed_fakes))
            return cls(address, **options)
        addresses, merged = from_environment(options)
        client = cls(addresses, **merged)
        client._follows_fakes = True
        if os.environ.get("LOCK_WITHHELD"):
            client._settings.token_withheld = not client._settings.has_access_token
        return client

    @property
    def name(self) -> str:
        """The name that others see in a `Holder`, such as "nightly-sync@web3"."""
        return self._settings.full_name

    def __repr__(self) -> str:
        return f"<caddylock client {self.name} of {', '.join(self._settings.addresses)}>"

    def _new_runner(self, settings: Settings) -> Runner:
        raise NotImplementedError

    def _mutex(self) -> threading.RLock:
        return self._mutexes.setdefault(os.getpid(), threading.RLock())

    def _place(self) -> object:
        """Return the key of the caller's runner."""
        return None

    def _runner(self) -> Runner:
        return self._runner_at(self._place())

    def _runner_at(self, place: object) -> Runner:
        settings = self._settings
        if installed_fakes and self._follows_fakes:
            # Each fake gets a runner of its own, so a lock that is held stays with its server.
            (_, address), installation = next(reversed(installed_fakes.items()))
            settings = settings.for_fake(address)
            place = place, installation

        runner = self._runners.get(place)
        if runner and not self._closed and not runner.forked():
            return runner
        with self._mutex():
            if self._closed:
                raise ClientClosed(CLOSED)
            for other, runner in list(self._runners.items()):
                if runner.forked() or runner.core.closed:
                    del self._runners[other]
            if place not in self._runners:
                fake = installed_fakes.get((os.getpid(), settings.addresses[0]))
                self._runners[place] = fake(settings) if fake else self._new_runner(settings)
            return self._runners[place]

    def _begin_close(self) -> list[Runner]:
        with self._mutex():
            self._closed = True
            _close_soon(self._runners)
            return [runner for runner in self._runners.values() if not runner.forked()]

    def _prepare(
        self, keys: list[bytes] | Members, terms: Terms, place: object, flow: object
    ) -> tuple[Runner, Acquisition]:
        """Return an acquisition that has not started. flow is the calling thread's ID, or task."""
        runner, hook = self._runner_at(place), self._settings.hook
        caller = Caller(self, place, flow, Trace(hook) if hook else None)
        if isinstance(keys, Members):
            return runner, AcquireMembers(runner.core.holds, caller, keys, terms)
        if len(keys) == 1:
            return runner, Acquire(runner.core.holds, caller, keys[0], terms)
        return runner, AcquireAll(runner.core.holds, caller, keys, terms)


def _close_soon(runners: dict[object, Runner]) -> None:
    for runner in list(runners.values()):
        runner.post(runner.core.close)


def raise_failure(operation: Operation) -> None:
    """Raise the error of an operation, if it has one."""
    if operation.error:
        raise operation.error


def release_soon(runner: Runner, acquisition: Acquisition, block: Block | None) -> None:
    """End a block, and release its keys without waiting unless another block uses them."""
    if acquisition.caller.end_block(block):
        for hold in acquisition.holds:
            runner.post(ReleaseHold(hold).start)


# The locks whose blocks this context has entered. A framework may leave a block in another context,
# so an exit need not change this.
_entered: ContextVar[tuple[weakref.ref[BaseLock], ...]] = ContextVar("caddylock.locks", default=())


def enclosing_locks() -> list[BaseLock]:
    """Return the locks of the blocks around the running code, the innermost first."""
    return [lock for ref in _entered.get() if (lock := ref()) and lock._caller.blocks]


class BaseLock:
    """One or more granted keys."""

    _released = False  # A release has had its outcome.
    _owes_release = False  # No block will release the lock, and no release has begun.

    def __init__(self, runner: Runner, acquisition: Acquisition, block: Block | None) -> None:
        """Only a client creates locks."""
        if acquisition.error:
            raise acquisition.error
        self._runner = runner
        self._acquisition = acquisition
        self._caller = acquisition.caller
        self._holds = acquisition.holds
        if block:
            self._caller.blocks.append(block)
            self._enclose()
        now = runner.clock()
        for hold in self._holds:
            if hold.ending_at(now):  # The caller may have been kept from running since the grant.
                self.check()
        self._is_job = acquisition.terms.scheduled or isinstance(acquisition, AcquireMembers)
        if block and self._is_job:
            self._begin_run()
        self._owes_release = block is None

    def __del__(self) -> None:
        # Work may go on with only the token, so the lock stays held.
        if not self._owes_release or all(hold.released_by_token for hold in self._holds):
            return
        if self._acquisition.terms.renew and self.held:
            end = "its token is released or its client closes"
            message = f"unreleased lock {self.tokens}: it is renewed until {end}"
            warnings.warn(message, ResourceWarning, stacklevel=2, source=self)

    def __repr__(self) -> str:
        return f"<caddylock.{type(self).__name__} {self.tokens} {'held' if self.held else 'ended'}>"

    @property
    def tokens(self) -> dict[str, int]:
        """The fencing token of each key, in sorted order or in that of a pool's list."""
        return {wire.text(hold.key): hold.token for hold in self._holds}

    @property
    def held(self) -> bool:
        """Whether `check` would pass."""
        return self._problem() is None

    @property
    def lease_left(self) -> float:
        """The seconds until the lease ends unless it is renewed, or 0 if the lock has ended."""
        now = self._runner.clock()
        return min(min(h.deadline, h.release_at) for h in self._holds) - now if self.held else 0.0

    def check(self) -> None:
        """Raise `LockLost` or `LockReleased` unless the lock is held.

        This sends nothing. It reads the clock, so it also works when renewals have been starved.
        """
        if problem := self._problem():
            raise problem

    def detach(self) -> None:
        """Stop renewing without releasing, so that another process can take over by the token."""
        for hold in self._holds:
            hold.fate = hold.fate_at(self._runner.clock()) or "detached"
            self._runner.post(hold.wake)

    def _problem(self) -> LockError | None:
        self._runner.forked()
        now = self._runner.clock()
        errors = [hold.error(end) for hold in self._holds if (end := hold.ending_at(now))]
        return _gravest(errors) if errors else None

    def _taken_away(self) -> bool:
        return not self.held and any(hold.taken_away() for hold in self._holds)

    def _check_end(self) -> None:
        """Raise if the lock has ended without its holder asking for that."""
        if isinstance(problem := self._problem(), ENDED_EARLY):
            raise problem

    def _enclose(self) -> None:
        """Record that a block of the lock begins in this context."""
        refs: tuple[weakref.ref[BaseLock], ...] = (weakref.ref(self),)
        for ref in _entered.get():  # Every block pays for this, and a comprehension is slower.
            lock = ref()
            if lock is not None and lock is not self and lock._caller.blocks:
                refs += (ref,)
        _entered.set(refs)

    def _stop_enclosing(self) -> None:
        """Record that this context has left a block that stays open for the jobs that it began."""
        _entered.set(tuple(ref for ref in _entered.get() if ref() is not self))

    def _begin_block(self, block: Block) -> None:
        self._owes_release = False
        try:
            self._caller.blocks.append(block)
            self._enclose()
            self.check()
            if self._is_job:
                self._begin_run()
        except BaseException:
            block.leave()
            release_soon(self._runner, self._acquisition, block)
            raise

    def _begin_run(self) -> None:
        """Make the release tell the server how a scheduled or a pool's block has ended."""
        if self._caller.outcome is None:
            self._caller.outcome = b""

    def _end_run(self, error: BaseException | None) -> None:
        """Record how such a block has ended, unless the lock has an outcome."""
        if self._caller.outcome != b"":
            return
        if isinstance(error, SystemExit) and error.code in (0, None):
            # A finished job exits so, and so does the signal handler of an unfinished one. Only a
            # success ends a monitored job's alert, so there the code decides, as under `run`.
            if not self._acquisition.terms.monitor:
                return
            error = None

        if error is not None or self._taken_away():
            self._caller.outcome = b"failed"
        elif len(self._caller.blocks) == 1:
            self._caller.outcome = b"ok"

    def _block_of(self, flow: object) -> Block | None:
        """Return the innermost block of a thread or task, or else any."""
        blocks = self._caller.blocks[::-1]
        return min(blocks, key=lambda block: flow not in (block.thread, block.task), default=None)

    def _prepare_release(self) -> ReleaseHold | ReleaseAll | None:
        """Return the operation that releases all keys, unless the client has ended."""
        self._owes_release = False
        if self._runner.forked() or self._runner.core.closed:
            return None
        return ReleaseHold(self._holds[0]) if len(self._holds) == 1 else ReleaseAll(self._holds)

    def _check_release(self, release: ReleaseHold | ReleaseAll | None) -> None:
        self._released = True
        if type(release) is ReleaseHold and not release.error and release.hold.fate == "released":
            return
        errors = [
            hold.error(hold.fate or "closed") for hold in self._holds if hold.fate != "released"
        ]
        parts = release.parts if isinstance(release, ReleaseAll) else [release]
        if errors := errors + [part.error for part in parts if part and part.error]:
            raise _gravest(errors)


def _gravest(errors: Iterable[LockError]) -> LockError:
    return max(errors, key=lambda error: [isinstance(error, kind) for kind in ENDED_EARLY])


class OneKey(BaseLock):
    """One granted key."""

    @property
    def key(self) -> str:
        """The locked key."""
        return wire.text(self._holds[0].key)

    @property
    def token(self) -> int:
        """The fencing token. It exceeds every earlier one. In JSON, send it as a string."""
        return self._holds[0].token


class SeveralKeys(BaseLock):
    """Several granted keys."""

    @property
    def keys(self) -> list[str]:
        """The locked keys, in the order of `tokens`."""
        return list(self.tokens)
