#!/usr/bin/env python3
"""Prints a line for each change of some users' presence.

The watcher resumes after a lost connection, follows a draining node's redirect, and renews its
token. It needs Python 3.11 and the package websockets, version 10 or newer.
"""

import argparse
import asyncio
import json
import logging
import random
import sys
import time
import uuid
from collections.abc import Awaitable, Callable
from typing import Any, NotRequired, Protocol, TypedDict

import websockets
from websockets.exceptions import ConnectionClosed, WebSocketException

USERS_PER_FRAME = 200
FINAL_CLOSE_CODES = {1000, 1002, 1003, 1007, 1008, 1009, 4403, 4409}
CLOSE_TOKEN = 4401
CLOSE_RATE = 4429
MAX_REFUSED_TOKENS = 3
MAX_BACKOFF = 30.0  # seconds
STABLE_AFTER = 10.0  # seconds after which a connection resets the back-off

log = logging.getLogger("watcher")
Frame = dict[str, Any]


class Presence(TypedDict):
    """The fields of an item that this example reads."""

    user: str
    version: str
    availability: str
    activity: str
    userName: NotRequired[str]


class Socket(Protocol):
    """The part of a connection that all versions of websockets have."""

    async def send(self, message: str) -> None: ...
    async def recv(self) -> str | bytes: ...


class Fatal(Exception):
    """Connecting again would not help."""


class Watcher:
    """Keeps one endpoint connected, and calls on_change for each newer state."""

    def __init__(
        self,
        server: str,
        get_token: Callable[[], Awaitable[str]],
        users: list[str],
        on_change: Callable[[Presence], None],
    ) -> None:
        self.server = self.home = server
        self.get_token = get_token
        self.users = users
        self.on_change = on_change
        self.endpoint = f"python-{uuid.uuid4().hex}"
        self.session = ""
        self.seq = 0  # of the last batch of the session
        self.versions: dict[str, str] = {}
        self.last_id = 0
        self.unanswered: dict[int, list[str]] = {}  # watch frames by their ids
        self.token = ""
        self.refused_tokens = 0
        self.redirect: Frame | None = None  # the last going_away notice
        self.not_before = 0.0  # the monotonic time that a refusal has named

    async def run(self) -> None:
        """Runs until it is cancelled, or raises Fatal."""
        failures = 0
        while True:
            began = time.monotonic()
            try:
                await self.connect()
            except ConnectionClosed as closed:
                self.on_close(closed)
            except (OSError, WebSocketException) as error:
                log.warning("not connected to %s: %s", self.server, str(error) or "timed out")
            if time.monotonic() - began >= STABLE_AFTER:
                failures = 0
            await asyncio.sleep(self.choose_next(failures))
            failures += 1

    def on_close(self, closed: ConnectionClosed) -> None:
        code = closed.rcvd.code if closed.rcvd else None
        if code == CLOSE_TOKEN:
            self.refused_tokens += 1
        if code in FINAL_CLOSE_CODES or self.refused_tokens == MAX_REFUSED_TOKENS:
            raise Fatal(f"the node closed the connection: {closed.rcvd}")
        if code == CLOSE_RATE:
            self.not_before = max(self.not_before, time.monotonic() + MAX_BACKOFF)
        log.warning("disconnected, so the states above may be out of date: %s", closed)

    def choose_next(self, failures: int) -> float:
        """Sets the address of the next attempt, and returns the seconds to wait before it."""
        notice, self.redirect = self.redirect or {}, None
        url: str = notice.get("url", self.home)
        downgrade = self.server.startswith("https:") and not url.startswith("https:")
        self.server = self.home if downgrade else url
        wait = random.uniform(0, min(2 ** min(failures, 5), MAX_BACKOFF))
        if notice and failures == 0:
            wait = notice.get("delayMs", 0) / 1000
        return max(wait, self.not_before - time.monotonic())

    async def connect(self) -> None:
        self.token = await self.get_token()
        url = self.server.rstrip("/").replace("http", "ws", 1) + "/v1/stream"
        # The library's pings detect a node that hangs.
        async with websockets.connect(url, ping_interval=5, ping_timeout=5, close_timeout=1) as socket:
            hello = {"token": self.token, "endpoint": self.endpoint, "session": self.session, "ack": self.seq}
            await send(socket, "hello", **hello)
            while True:
                await self.handle(socket, json.loads(await socket.recv()))

    async def handle(self, socket: Socket, frame: Frame) -> None:
        match frame["type"]:
            case "welcome":
                await self.on_welcome(socket, frame)
            case "batch":
                self.on_batch(frame["items"])
                self.seq = max(self.seq, frame["seq"])  # a batch may be sent again
                await send(socket, "ack", seq=self.seq)
            case "done":
                self.unanswered.pop(frame["id"], None)
                for problem in ("refused", "unknown"):
                    if problem in frame:
                        log.warning("%s users: %s", problem, ", ".join(frame[problem]))
            case "error":
                await self.on_error(socket, frame)
            case "notice" if frame["code"] == "going_away":
                self.redirect = frame
            case "notice" if frame["code"] == "token_expiring":
                await self.renew_token(socket)

    async def on_welcome(self, socket: Socket, welcome: Frame) -> None:
        log.info("connected to %s%s", self.server, ", resumed" if welcome["resumed"] else "")
        self.session, self.refused_tokens = welcome["session"], 0
        if not welcome["resumed"]:
            self.seq = 0
        if not welcome["resumed"] or self.unanswered:
            self.unanswered.clear()
            for start in range(0, len(self.users), USERS_PER_FRAME):
                await self.watch(socket, self.users[start : start + USERS_PER_FRAME])

    async def watch(self, socket: Socket, users: list[str]) -> None:
        self.last_id += 1
        self.unanswered[self.last_id] = users
        await send(socket, "watch", id=self.last_id, add=users)

    def on_batch(self, items: list[Presence]) -> None:
        for item in items:
            if item["version"] > self.versions.get(item["user"], ""):
                self.versions[item["user"]] = item["version"]
                self.on_change(item)

    async def on_error(self, socket: Socket, error: Frame) -> None:
        log.warning("%s: %s", error["code"], error["message"])
        users = self.unanswered.get(error.get("id", 0), [])
        rest = [user for user in users if user not in error.get("users", [])]
        if len(rest) < len(users):  # the others are watched without those that caused the error
            log.warning("not watched: %s", ", ".join(error["users"]))
            del self.unanswered[error["id"]]
            await self.watch(socket, rest)
        elif "retryAfterMs" in error:  # the next connection repeats the request
            self.not_before = time.monotonic() + error["retryAfterMs"] / 1000
            raise ConnectionError("the node has asked to try again later")
        elif users:
            raise Fatal(error["message"])

    async def renew_token(self, socket: Socket) -> None:
        """If this fails, the next connection gets a new token."""
        token = await self.get_token()
        if token != self.token:
            self.token = token
            self.last_id += 1
            await send(socket, "token", id=self.last_id, token=token)


async def send(socket: Socket, kind: str, **fields: object) -> None:
    await socket.send(json.dumps({"type": kind, **fields}))


async def run_token_command(command: str) -> str:
    process = await asyncio.create_subprocess_shell(command, stdout=asyncio.subprocess.PIPE)
    output, _ = await process.communicate()
    if process.returncode != 0:
        raise OSError(f"the token command ended with status {process.returncode}")
    return output.decode().strip()


def show(item: Presence) -> None:
    print(item.get("userName", item["user"]), item["availability"], item["activity"], flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", default="http://127.0.0.1:8080", help="the address of a node")
    parser.add_argument("--token-command", required=True, help="a shell command that prints a fresh access token")
    parser.add_argument("users", nargs="+", help="ids, or names if the identity provider has them")
    args = parser.parse_args()
    if not args.server.startswith(("http://", "https://")):
        parser.error("--server must begin with http:// or https://")
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    watcher = Watcher(args.server, lambda: run_token_command(args.token_command), args.users, show)
    try:
        asyncio.run(watcher.run())
    except Fatal as error:
        sys.exit(str(error))
    except KeyboardInterrupt:
        pass


if __name__ == "__main__":
    main()
