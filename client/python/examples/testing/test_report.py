"""The first tests of code that takes a lock."""

from unittest.mock import Mock

import pytest
from report import send_report

from caddylock import LockLost, Unavailable
from caddylock.testing import FakeServer


def test_held_by_another(lock_server: FakeServer) -> None:
    with lock_server.client().lock("billing/report"):
        assert not send_report(render=Mock(), send=Mock())


def test_lost_mid_work(lock_server: FakeServer) -> None:
    send = Mock()
    with pytest.raises(LockLost):
        send_report(render=lambda: lock_server.lose("billing/report"), send=send)
    send.assert_not_called()


def test_server_down(lock_server: FakeServer) -> None:
    with lock_server.outage(), pytest.raises(Unavailable):
        send_report(render=Mock(), send=Mock())


@pytest.mark.parametrize("run", [1, 2])
def test_each_test_starts_without_locks(run: int) -> None:
    assert send_report(render=Mock(), send=Mock())
    assert not send_report(render=Mock(), send=Mock())  # The key stays locked for an hour.
