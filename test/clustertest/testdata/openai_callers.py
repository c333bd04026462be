"""Calls the URL in its argument with the OpenAI SDK.

Each line of input names a kind of call, and starts one. Each call ends with one line of output:
the text of its answer, or the name of its error.
"""

import os
import sys
import threading
from collections.abc import Callable

import openai

client = openai.OpenAI(base_url=sys.argv[1], api_key="unused")


def ask(caller: openai.OpenAI) -> str:
    answer = caller.chat.completions.create(model="m", messages=[{"role": "user", "content": "Hi"}])
    return answer.choices[0].message.content or ""


def stream(to_the_end: bool) -> str:
    with client.chat.completions.create(model="m", messages=[{"role": "user", "content": "Hi"}], stream=True) as chunks:
        words = (chunk.choices[0].delta.content or "" for chunk in chunks)
        return "".join(words) if to_the_end else next(words)


KINDS: dict[str, Callable[[], str]] = {
    "plain": lambda: ask(client),
    "impatient": lambda: ask(client.with_options(timeout=2)),
    "once": lambda: ask(client.with_options(max_retries=0)),
    "persistent": lambda: ask(client.with_options(max_retries=20)),
    "stream": lambda: stream(to_the_end=True),
    "glance": lambda: stream(to_the_end=False),
}


def call(kind: str) -> None:
    try:
        outcome = KINDS[kind]()
    except Exception as error:
        outcome = type(error).__name__
    os.write(sys.stdout.fileno(), f"{outcome}\n".encode())


# The SDK imports this part at its first use, which would take from the time of the first calls.
assert client.chat.completions
print("ready", flush=True)
for line in sys.stdin:
    threading.Thread(target=call, args=(line.strip(),)).start()
