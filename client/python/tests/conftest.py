"""Fixtures. A test that is an async def runs in a new event loop."""

import asyncio
import inspect
import os

import pytest

from caddylock import Client
from lockserver import lockserver


@pytest.fixture(autouse=True)
def _no_lock_variables(monkeypatch):
    for name in [name for name in os.environ if name.startswith(("LOCK_", "CELERY_"))]:
        monkeypatch.delenv(name)


@pytest.fixture
def address():
    with lockserver() as address:
        yield address


@pytest.fixture
def rival(address):
    with Client(address, name="rival") as client:
        yield client


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    test = pyfuncitem.obj
    if not inspect.iscoroutinefunction(test):
        return None
    unhandled = []

    async def main():
        asyncio.get_running_loop().set_exception_handler(lambda _, error: unhandled.append(error))
        await test(*(pyfuncitem.funcargs[name] for name in inspect.signature(test).parameters))

    asyncio.run(main())
    assert not unhandled
    return True
