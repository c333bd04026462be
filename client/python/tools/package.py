"""Installs the client from its wheel and from a git URL, and runs the README's example in each."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

from lockserver import lockserver

PROJECT = Path(__file__).resolve().parent.parent


def run(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, **options).stdout


def first_example(page):
    return re.search(r"```python\n(.*?)```", page.read_text(encoding="utf-8"), re.DOTALL)[1]


def build_wheel():
    shutil.rmtree(PROJECT / "dist", ignore_errors=True)
    run(sys.executable, "-m", "hatchling", "build", cwd=PROJECT)
    (wheel,) = PROJECT.glob("dist/*.whl")
    with zipfile.ZipFile(wheel) as archive:
        names = archive.namelist()
    assert "caddylock/py.typed" in names, names
    assert any(name.endswith("/LICENSE") for name in names), names
    assert all(name.startswith("caddylock") for name in names), names
    return wheel


def build_repository(root):
    """Commit a copy of the working files, because the checkout may be dirty or lack git."""
    skipped = shutil.ignore_patterns(".*", "dist", "__pycache__")
    shutil.copytree(PROJECT, root / "client/python", ignore=skipped)
    git = ["git", "-C", root, "-c", "user.name=test", "-c", "user.email=test@example.com"]
    run(*git, "init", "--quiet")
    run(*git, "add", ".")
    run(*git, "commit", "--quiet", "--no-gpg-sign", "--message=test")
    return f"git+{root.as_uri()}#subdirectory=client/python"


def try_out(source, folder, example):
    run(sys.executable, "-m", "venv", folder / ".venv")
    python = folder / ".venv/bin/python"
    run(python, "-m", "pip", "install", "--quiet", source)
    (folder / "example.py").write_text(example)
    with lockserver() as address:
        env = {name: value for name, value in os.environ.items() if not name.startswith("LOCK_")}
        output = run(
            python, "-I", "-Werror", "example.py", cwd=folder, env=env | {"LOCK_ADDR": address}
        )
    assert re.search(r"token \d{19}", output), output
    print(f"{folder.name}: {output.strip()}")


def main():
    example = first_example(PROJECT / "README.md")
    manual = first_example(PROJECT / "../../docs/use/python-client.md")
    assert example == manual, "the README and the manual begin with different examples"
    with tempfile.TemporaryDirectory() as scratch:
        try_out(build_wheel(), Path(scratch, "wheel"), example)
        try_out(build_repository(Path(scratch, "repository")), Path(scratch, "git"), example)


if __name__ == "__main__":
    main()
