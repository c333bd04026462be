"""Making a fake server the one that `Client.from_env` finds."""

import os
from collections.abc import Callable

from ._base import installed_fakes
from ._io.runner import Runner
from ._settings import Settings

_PREFIXES = ("LOCK_ADDR", "LOCK_TLS", "LOCK_ACCESS_TOKEN")


def install(address: str, new_runner: Callable[[Settings], Runner]) -> Callable[[], None]:
    """Point the environment and this process's clients at a fake. Return what undoes that."""
    saved = {name: os.environ.pop(name) for name in list(os.environ) if name.startswith(_PREFIXES)}
    os.environ["LOCK_ADDR"] = address
    place = os.getpid(), address
    installed_fakes[place] = new_runner

    def uninstall() -> None:
        installed_fakes.pop(place, None)
        os.environ.pop("LOCK_ADDR", None)
        os.environ.update(saved)

    return uninstall
