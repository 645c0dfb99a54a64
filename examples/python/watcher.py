#!/usr/bin/env python3
"""Prints a line for each change of some users' presence. It needs Python 3.11 and the package websockets."""

import argparse
import asyncio
import contextlib
import logging
import sys
import uuid

from presence import Client, Frame

shown: dict[str, str] = {}


def show(item: Frame) -> None:
    user, state = item.get("userName") or item["user"], f"{item['availability']} {item['activity']}"
    if shown.get(user) != state:  # each connection begins with all states
        shown[user] = state
        print(user, state, flush=True)


def show_connection(connected: bool) -> None:
    logging.info("connected" if connected else "the states above may be out of date")


async def run_token_command(command: str) -> str:
    process = await asyncio.create_subprocess_shell(command, stdout=asyncio.subprocess.PIPE)
    output, _ = await process.communicate()
    if process.returncode != 0:
        raise OSError(f"the token command ended with status {process.returncode}")
    return output.decode().strip()


async def main() -> str:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--server", default="http://127.0.0.1:8080", help="the address of a node")
    parser.add_argument("--token-command", required=True, help="a shell command that prints a fresh access token")
    parser.add_argument("users", nargs="+", help="ids, or names if the identity provider has them")
    args = parser.parse_args()
    if not args.server.startswith(("http://", "https://")):
        parser.error("--server must begin with http:// or https://")
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    endpoint = f"python-{uuid.uuid4().hex}"
    client = Client([args.server], lambda: run_token_command(args.token_command), endpoint, show, show_connection)
    await client.watch(args.users)
    return f"the node has closed the connection: {await client.start()}"


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        sys.exit(asyncio.run(main()))
