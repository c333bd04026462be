"""What the program's logging sees, and what its errors do."""

import ast
import logging
from unittest import mock

import pytest

from caddylock import Client
from support import PROJECT


def warn_of_a_duplicate():
    Client("a:1,a:1")


def test_a_record_names_the_line_that_logs(caplog):
    warn_of_a_duplicate()
    assert [record.module for record in caplog.records] == ["_addresses"]


def test_a_mock_of_the_logger_gets_the_plain_call():
    with mock.patch.object(logging.getLogger("caddylock"), "warning") as warning:
        warn_of_a_duplicate()
    warning.assert_called_once_with("ignoring the duplicate address %s", "a:1")


def break_handler(monkeypatch, error):
    handler = mock.Mock(level=0, handle=mock.Mock(side_effect=error))
    monkeypatch.setattr(logging.getLogger("caddylock"), "handlers", [handler])


@pytest.mark.parametrize("prints", [True, False])
def test_an_error_of_a_handler_is_printed_unless_logging_is_told_not_to(
    capsys, monkeypatch, prints
):
    break_handler(monkeypatch, OSError("the service is down"))
    monkeypatch.setattr(logging, "raiseExceptions", prints)
    warn_of_a_duplicate()
    assert ("the service is down" in capsys.readouterr().err) == prints


def test_an_error_of_a_handler_is_dropped_if_standard_error_fails_too(monkeypatch):
    break_handler(monkeypatch, OSError("the service is down"))
    with mock.patch("sys.stderr", write=mock.Mock(side_effect=BrokenPipeError)) as stderr:
        warn_of_a_duplicate()
    stderr.write.assert_called_once()


def test_a_keyboard_interrupt_inside_a_handler_reaches_the_program(monkeypatch):
    break_handler(monkeypatch, KeyboardInterrupt)
    with pytest.raises(KeyboardInterrupt):
        warn_of_a_duplicate()


def test_every_call_of_a_logger_is_guarded():
    levels, calls, guarded = {"debug", "info", "warning", "error", "exception"}, set(), set()
    for path in (PROJECT / "src").rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_bytes())):
            match node:
                case ast.With([ast.withitem(ast.Call(ast.Name("reporting")))], body):
                    guarded |= {(path.name, statement.lineno) for statement in body}
                case ast.Expr(ast.Call(ast.Attribute(attr=level))) if level in levels:
                    calls.add((path.name, node.lineno))
    assert calls
    assert calls == guarded
