"""A complete Rollcall client: a device that also watches. The numbers are those of docs/ten-rules.md."""

import asyncio
import contextlib
import itertools
import json
import logging
import random
import time
from collections.abc import Awaitable, Callable
from typing import Any

import websockets
from websockets.exceptions import ConnectionClosed, WebSocketException

Frame = dict[str, Any]
log = logging.getLogger("presence")


class Client:
    def __init__(self, servers: list[str], token: Callable[[], Awaitable[str]], endpoint: str,
                 on_item: Callable[[Frame], None], device: str = "Desktop") -> None:
        self.servers, self.token, self.on_item = itertools.cycle(servers), token, on_item
        self.hello: Frame = {"type": "hello", "endpoint": endpoint, "device": device}
        self.state: Frame = {}  # stays empty in a client that only watches
        self.users: list[str] = []
        self.used_at = time.time()
        self.socket: Any = None  # 7: without one, all items are stale

    async def run(self) -> int:
        """Stays connected, and returns the close code after which a client must not reconnect."""
        longest_wait = 1
        while True:
            try:
                url = next(self.servers).replace("http", "ws", 1) + "/v1/stream"
                async with websockets.connect(url, open_timeout=3, ping_interval=5, ping_timeout=3, close_timeout=0) as socket:  # 5
                    hello = {**self.hello, "token": await self.token(), **self.device(), "watchList": self.users}
                    self.socket = socket
                    await self.send(hello)  # 1
                    while True:
                        frame = json.loads(await socket.recv())
                        longest_wait = 1 if frame["type"] == "welcome" else longest_wait
                        await self.receive(frame)
            except ConnectionClosed as closed:
                if closed.rcvd and closed.rcvd.code in (1000, 4403, 4409):
                    return closed.rcvd.code
            except (OSError, WebSocketException) as error:
                log.warning("not connected: %r", error)
            finally:
                self.socket = None
            await asyncio.sleep(random.uniform(0, longest_wait))  # 6
            longest_wait = min(2 * longest_wait, 8)

    async def receive(self, frame: Frame) -> None:
        if frame["type"] == "batch":  # 2
            for item in frame["items"]:
                self.on_item(item)
            await self.send({"type": "ack", "seq": frame["seq"]})
        elif frame["type"] == "error":  # 8
            log.warning("%s: %s", frame["code"], frame["message"])
            if frame.get("retryAfterMs"):
                asyncio.get_running_loop().call_later(frame["retryAfterMs"] / 1000, self.socket.transport.abort)

    def device(self) -> Frame:
        return self.state and {**self.state, "idleMs": int(1000 * (time.time() - self.used_at))}

    async def send(self, frame: Frame) -> None:
        with contextlib.suppress(ConnectionClosed):  # the next hello says it all
            if self.socket:
                await self.socket.send(json.dumps(frame))

    async def publish(self, availability: str, activity: str = "") -> None:  # 3
        self.state, self.used_at = {"availability": availability, "activity": activity}, time.time()
        await self.send({"type": "publish", "source": "client", **self.state})

    async def watch(self, users: list[str]) -> None:  # 3
        self.users = users
        await self.send({"type": "watch", "watchList": users})

    async def used(self) -> None:  # 4
        self.used_at = time.time()
        await self.send({"type": "activity", "active": True})

    async def background(self, seconds: int) -> None:  # 9
        await self.send({"type": "activity", "asleep": True, "backgroundMs": 1000 * seconds})

    async def sign_out(self) -> None:  # 10
        await self.send({"type": "bye"})
