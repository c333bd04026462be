"""Checks of the functions to decorate, and keys that are built from their arguments."""

import inspect
import re
import string
from collections.abc import Callable, Iterator
from contextlib import AsyncContextDecorator, ContextDecorator
from typing import Any

from ._arguments import encode_key

_ADVICE = "name a parameter, as in 'orders/{order_id}', and write {{ or }} for a brace"


def truth_test_error(method: str, alternative: str) -> TypeError:
    """Return the error of a `__bool__`. In other libraries, such a method returns a boolean."""
    return TypeError(
        f"the result of {method}() holds no lock, so it is neither true nor false; "
        f"test the result of try_acquire(), or {alternative}"
    )


class Locked:
    """The decorator that `locked` returns. Unlike a function, it notices `if locks.locked(key)`."""

    def __init__(self, decorate: Callable[[Any], Any]) -> None:
        self._decorate = decorate

    def __call__(self, function: Any) -> Any:
        return self._decorate(function)

    def __bool__(self) -> bool:
        raise truth_test_error("locked", "ask holder() whether the key is held")


def is_async(function: object) -> bool:
    """Report whether a function to decorate is a coroutine function. Reject unsuitable ones."""
    if not callable(function) or isinstance(function, (type, staticmethod)):
        raise TypeError(f"cannot lock {function!r}; put the decorator directly above a def")
    forms = (function, type(function).__call__)
    if any(inspect.isgeneratorfunction(f) or inspect.isasyncgenfunction(f) for f in forms):
        raise TypeError(
            f"{function!r} is a generator, whose body would run after the release; "
            "write a with block inside it"
        )
    return any(map(inspect.iscoroutinefunction, forms))


def reject_deferred(result: object) -> None:
    """Reject the result of a wrapper that hid a coroutine function or a generator."""
    if isinstance(result, (ContextDecorator, AsyncContextDecorator)):
        result = getattr(result, "gen", None)  # the generator of a @contextmanager
    if inspect.iscoroutine(result) or inspect.isgenerator(result):
        result.close()
    elif not inspect.isasyncgen(result):
        return
    raise TypeError(
        f"the locked function returned {result!r}, whose body would run after the release; "
        "write a with block inside that body"
    )


def key_builder(key: object, function: Callable[..., object]) -> Callable[..., Any]:
    """Return a function that takes the arguments of `function` and returns their key."""
    if callable(key):
        return key
    if not isinstance(key, str):
        raise TypeError(f"the key is {key!r}; write a template or a function that returns a key")
    signature = inspect.signature(function)
    _check_template(key, signature)

    def build(*args: object, **kwargs: object) -> str:
        call = signature.bind(*args, **kwargs)
        call.apply_defaults()
        return _KeyFormatter().vformat(key, (), call.arguments)

    return build


def _check_template(template: str, signature: inspect.Signature) -> None:
    encode_key(template)
    try:
        for name in _names(template):
            if name not in signature.parameters:
                raise ValueError(f"{{{name}}} is not one of ({', '.join(signature.parameters)})")
    except ValueError as error:
        raise ValueError(f"the key template {template!r} is invalid: {error}; {_ADVICE}") from None


def _names(template: str) -> Iterator[str]:
    for _, field, spec, conversion in string.Formatter().parse(template):
        if field is None:
            continue
        found = re.fullmatch(r"(\w*)(?:\.\w+|\[[^]]+\])*", field)
        if not found or conversion not in (None, "s", "r", "a"):
            raise ValueError(f"the field {field!r} is malformed")
        yield found[1]
        yield from _names(spec or "")


class _KeyFormatter(string.Formatter):
    """Rejects a value that prints as its address, because each process would lock another key."""

    def format_field(self, value: object, format_spec: str) -> str:
        text = format(value, format_spec)
        if re.search(r"<.* at 0x[0-9a-fA-F]+>", text):
            raise TypeError(
                f"{text} differs between processes, so it cannot be part of a key; "
                "name an attribute, as in '{order.id}'"
            )
        return text
