"""Lets the conformance suite drive examples/python/presence.py."""

import asyncio
import json
import sys
import urllib.request
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parent / "../../../examples/python"))

from presence import Client, Frame  # noqa: E402


def say(**event: object) -> None:
    print(json.dumps(event), flush=True)


def show(item: Frame) -> None:
    say(user=item.get("userName", item["user"]), availability=item["availability"], activity=item["activity"])


def fetch(url: str) -> str:
    with urllib.request.urlopen(url, timeout=10) as answer:
        return str(answer.read(), "utf-8")


def stopped(running: asyncio.Task[str]) -> None:
    if not running.cancelled() and (why := running.result()) != "background":
        say(ended=why)


def connect(command: dict[str, Any]) -> Client:
    client = Client(command["servers"], lambda: asyncio.to_thread(fetch, command["tokenUrl"]), command["endpoint"],
                    show, lambda connected: say(connected=connected), command["device"])
    client.start().add_done_callback(stopped)
    return client


async def main() -> None:
    say(can=[])
    while line := await asyncio.to_thread(sys.stdin.buffer.readline):
        command = json.loads(line)
        match command["do"]:
            case "connect":
                client = connect(command)
            case "publish":
                await client.publish(command["availability"], command["activity"])
            case "watch":
                await client.watch(command["users"])
            case "used":
                await client.used()
            case "background":
                await client.background(command["seconds"])
            case "foreground":
                client.start().add_done_callback(stopped)
            case "signOut":
                await client.sign_out()
                say(ended="signed out")


asyncio.run(main())
