"""The asyncio client under the real blockbuster, which raises at a blocking call in a loop."""

import re
import subprocess
import sys
from pathlib import Path

from lockserver import lockserver
from support import PATIENCE, PROJECT, environment

TESTS = """
import asyncio, os, pathlib
import pytest
from blockbuster import BlockingError
from caddylock import Unavailable, aio

def test_a_client_that_is_created_in_the_loop_gets_its_locks():
    async def main():
        async with aio.Client.from_env() as locks, locks.lock("k") as lock:
            await lock.renew()
            with pytest.raises(BlockingError):
                pathlib.Path(os.environ["LOCK_TLS_CA"]).read_bytes()
    asyncio.run(main())

def test_changed_credentials_are_loaded():
    locks = aio.Client.from_env()
    with open(os.environ["LOCK_TLS_CA"], "a") as file:
        print(file=file)
    pathlib.Path(os.environ["LOCK_ACCESS_TOKEN_FILE"]).write_text("b" * 24)
    asyncio.run(locks.query("k"))

def test_without_the_allowance_the_error_names_the_detector(blockbuster):
    for function in blockbuster.functions.values():
        del function.can_block_functions[-2:]
    locks = aio.Client.from_env(unavailable_after=0)
    with pytest.raises(Unavailable, match=r"BlockingError: Blocking call to [a-zA-Z.]+$"):
        asyncio.run(locks.query("k"))
"""


def test_the_manuals_allowance_lets_only_the_client_read_its_files(tmp_path: Path) -> None:
    manual = (PROJECT / "../../docs/use/python-client.md").read_text(encoding="utf-8")
    blocks = re.findall(r"```python\n(.*?)```", manual, re.DOTALL)
    (allowance,) = (block for block in blocks if "blockbuster" in block)
    (tmp_path / "conftest.py").write_text(allowance)
    (tmp_path / "test_service.py").write_text(TESTS)
    (tmp_path / "token").touch(0o600)
    (tmp_path / "token").write_text("a" * 24)
    files = {
        "LOCK_TLS_CA": "ca.pem",
        "LOCK_TLS_CERT": "client.pem",
        "LOCK_TLS_KEY": "client.key",
        "LOCK_ACCESS_TOKEN_FILE": "token",
    }
    with lockserver("-tls", tmp_path, "-client-auth") as address:
        command, variables = [sys.executable, "-m", "pytest"], environment(address) | files
        subprocess.run(command, cwd=tmp_path, env=variables, check=True, timeout=2 * PATIENCE)
