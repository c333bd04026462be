"""Making a fake server the one that `Client.from_env` finds."""

import os
from collections.abc import Callable

from ._base import installed_fakes
from ._io.runner import Runner
from ._settings import Settings

# Empty values, unlike deleted ones, keep dotenv from loading a team's values for child processes.
_NO_CREDENTIALS = {"LOCK_TLS": "false", "LOCK_ACCESS_TOKEN": "", "LOCK_ACCESS_TOKEN_FILE": ""}


def install(address: str, new_runner: Callable[[Settings], Runner]) -> Callable[[], None]:
    """Point the environment and this process's clients at a fake. Return what undoes that."""
    variables = {"LOCK_ADDR": address, **_NO_CREDENTIALS}
    saved = {name: os.environ[name] for name in variables if name in os.environ}
    os.environ.update(variables)
    place = os.getpid(), address
    installed_fakes[place] = new_runner

    def uninstall() -> None:
        installed_fakes.pop(place, None)
        for name in variables:
            os.environ.pop(name, None)
        os.environ.update(saved)

    return uninstall
