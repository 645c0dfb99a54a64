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
                 on_item: Callable[[Frame], None], on_connected: Callable[[bool], None], device: str = "Desktop"):
        self.urls = itertools.cycle(s.rstrip("/").replace("http", "ws", 1) + "/v1/stream" for s in servers)
        self.token, self.on_item, self.on_connected = token, on_item, on_connected
        self.hello: Frame = {"type": "hello", "endpoint": endpoint, "device": device, "watchList": []}
        self.socket: Any = None

    def start(self) -> asyncio.Task[str]:
        """Connects, at first and in the foreground. The task's result says why the node has ended it for good."""
        self.used_at, self.longest_wait = time.time(), 1
        self.task = asyncio.create_task(self.run())
        return self.task

    async def run(self) -> str:
        while True:
            try:
                token = await self.token()
                async with websockets.connect(next(self.urls), open_timeout=3, close_timeout=0,
                                              ping_interval=5, ping_timeout=3) as self.socket:  # 5
                    idle_ms = max(0, int(1000 * (time.time() - self.used_at)))
                    await self.send({**self.hello, "token": token, "idleMs": idle_ms})  # 1
                    while True:
                        await self.receive(json.loads(await self.socket.recv()))
            except (OSError, WebSocketException) as error:  # token() should fail with an OSError too
                if isinstance(error, ConnectionClosed) and error.rcvd and error.rcvd.code in (1000, 4403, 4409):
                    return error.rcvd.reason
                log.warning("not connected: %s", str(error) or "timed out")
            finally:
                self.socket = None
                self.on_connected(False)  # 7
            await asyncio.sleep(random.uniform(0, self.longest_wait))  # 6
            self.longest_wait = min(2 * self.longest_wait, 8)

    async def receive(self, frame: Frame) -> None:
        if frame["type"] == "welcome":
            self.longest_wait = 1
            self.on_connected(True)
        elif frame["type"] == "batch":  # 2
            for item in frame["items"]:
                self.on_item(item)
            await self.send({"type": "ack", "seq": frame["seq"]})
        elif frame["type"] == "error":  # 8
            log.warning("%s: %s", frame["code"], frame["message"])
            if frame.get("retryAfterMs"):
                asyncio.get_running_loop().call_later(frame["retryAfterMs"] / 1000, self.socket.transport.abort)

    async def send(self, frame: Frame) -> None:
        if self.socket:
            with contextlib.suppress(ConnectionClosed):  # the next hello says it all
                await self.socket.send(json.dumps(frame))

    async def publish(self, availability: str, activity: str = "") -> None:  # 3
        self.hello.update(availability=availability, activity=activity)
        self.used_at = time.time()
        await self.send({"type": "publish", "source": "client", "availability": availability, "activity": activity})

    async def watch(self, users: list[str]) -> None:  # 3
        self.hello["watchList"] = users
        await self.send({"type": "watch", "watchList": users})

    async def used(self) -> None:  # 4
        self.used_at = time.time()
        await self.send({"type": "activity", "active": True})

    async def background(self, seconds: int) -> None:  # 9
        await self.stop({"type": "activity", "asleep": True, "backgroundMs": 1000 * seconds})

    async def sign_out(self) -> None:  # 10
        if self.task.done():  # in the background, where the device would stay Away
            async with websockets.connect(next(self.urls), open_timeout=3) as self.socket:
                await self.send({"type": "hello", "endpoint": self.hello["endpoint"], "token": await self.token()})
                await self.send({"type": "bye"})
                await asyncio.wait_for(self.socket.wait_closed(), 5)
        await self.stop({"type": "bye"})

    async def stop(self, last: Frame) -> None:
        await self.send(last)
        await asyncio.wait([self.task], timeout=3 if self.socket else 0)  # for the node to close the connection
        self.task.cancel()
        await asyncio.wait([self.task])
