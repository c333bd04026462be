"""Serves a FastAPI application under uvicorn. Each address in the arguments stands for one back end."""

import asyncio
import socket
import sys
from collections import Counter

import uvicorn
from fastapi import FastAPI, Request

app = FastAPI()
broken: set[str] = set()
runs: Counter[str] = Counter()


def address_of(request: Request) -> str:
    host, port = request.scope["server"]
    return f"{host}:{port}"


@app.api_route("/work", methods=["GET", "POST"])
async def work(request: Request, seconds: float = 0, bad: bool = False, name: str = "") -> str:
    runs[name] += 1
    if bad or address_of(request) in broken:
        raise RuntimeError("the model failed")
    await asyncio.sleep(seconds)
    return address_of(request)


@app.post("/v1/chat/completions")
async def bad_prompt() -> None:
    runs["prompt"] += 1
    raise RuntimeError("the prompt is bad")


@app.post("/broken")
async def set_broken(addresses: str = "") -> None:
    broken.clear()
    broken.update(addresses.split(","))


@app.get("/runs")
async def count_runs(name: str) -> int:
    return runs[name]


def listen(address: str) -> socket.socket:
    host, port = address.split(":")
    return socket.create_server((host, int(port)))


uvicorn.Server(uvicorn.Config(app, log_level="critical")).run([listen(address) for address in sys.argv[1:]])
