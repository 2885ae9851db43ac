"""Clients of /_socket on the library websockets, for the actors of socket_app.lua.

socket_peer.py check URL     Uses each kind of message once.
socket_peer.py load URL...   Writes to ledgers and watches them, until stdin ends, and then checks the books. Answers each
                             line of stdin with "progress" when every writer has completed more calls.
"""
import asyncio
import itertools
import json
import math
import os
import random
import sys

import jwt
import websockets

LEDGERS, WRITERS, WINDOW = 6, 8, 4
SILENCE_SECONDS = 5
BROKEN = (OSError, EOFError, asyncio.TimeoutError, websockets.WebSocketException)


async def receive(socket, seconds=SILENCE_SECONDS):
    while True:
        message = json.loads(await asyncio.wait_for(socket.recv(), seconds))
        if message:
            return message


async def connect(url, user, seconds=SILENCE_SECONDS):
    socket = await websockets.connect(url.replace("http", "ws", 1) + "/_socket", open_timeout=seconds, ping_interval=None)
    await socket.send(json.dumps({"token": jwt.encode({"sub": user, "exp": 2**32}, os.environ["PHUB_GATEWAY_SECRET"])}))
    return socket


async def check(url):
    socket = await connect(url, "ann", 60)

    async def expect(wanted):
        while (message := await receive(socket, 60)).get("missed"):
            pass
        assert wanted.items() <= message.items(), message

    await expect({"ready": True})
    value = "é😀" * 50000
    text = json.dumps({"id": 1, "call": "probe/a/echo", "args": {"value": value}}, ensure_ascii=False)
    await socket.send([text[:9], text[9:70000], text[70000:]])  # as fragments
    await expect({"id": 1, "result": value})
    await (await socket.ping(b"payload"))
    await socket.send(json.dumps({"id": 2, "call": "wallet/bob/close"}))
    await expect({"id": 2, "status": 403})
    await socket.send(json.dumps({"id": 3, "call": "log/a/shout", "args": {"bytes": 0, "times": 1}}))
    await expect({"id": 3})
    await socket.send(json.dumps({"watch": "log/a"}))
    await expect({"actor": "log/a", "view": {"count": 0}})
    await socket.send(json.dumps({"call": "log/a/shout", "args": {"bytes": 2, "times": 1}}))
    await expect({"event": "shout", "data": {"number": 1, "text": "xx"}})
    await socket.close(4000)
    assert socket.close_code == 4000, socket.close_code

    socket = await connect(url, "ann", 60)
    await socket.send("x" * (2 << 20))
    await socket.wait_closed()
    assert socket.close_code == 1009, socket.close_code


async def reconnect(urls, user, use):
    """Calls `use` with a new socket until it returns."""
    while True:
        socket = None
        try:
            socket = await connect(random.choice(urls), user)
            return await use(socket)
        except BROKEN:
            await asyncio.sleep(0.1)
        finally:
            if socket:
                socket.transport.abort()


class Writer:
    """Sends numbered calls to one ledger, several at a time. The ledger notes each that is repeated or out of order."""

    def __init__(self, number):
        self.user, self.path = f"writer{number}", f"ledger/{number % LEDGERS}"
        self.done, self.goal, self.repeats = 0, math.inf, 0

    async def use(self, socket):
        ids = itertools.count(1)
        waiting = {}  # the numbers of calls, by id
        while self.done < self.goal:
            while len(waiting) < min(WINDOW, self.goal - self.done):
                number, call_id = self.done + len(waiting) + 1, next(ids)
                await socket.send(json.dumps({
                    "id": call_id, "call": self.path + "/write", "args": {"number": number}, "key": str(number),
                    "after": call_id - 1 if waiting else None,
                }))
                waiting[call_id] = number
            answer = await receive(socket)
            number = waiting.pop(answer.get("id"), None)
            if number and answer.get("status") in (503, 504):
                waiting.clear()  # `after` has stopped the others
                self.repeats += 1
                await asyncio.sleep(0.05)
            elif number:
                assert answer.get("result") == number == self.done + 1, (answer, number, self.done)
                self.done = number
                await asyncio.sleep(0.05)


class Watcher:
    """A ledger numbers its events. Within a socket, each follows the last, unless `missed` came between them."""

    def __init__(self):
        self.views, self.last, self.events, self.gaps = {}, {}, 0, 0

    async def use(self, socket):
        first, self.last = {}, {}  # by ledger: the total of the first view, and the last event; None after `missed`
        for i in range(LEDGERS):
            await socket.send(json.dumps({"watch": f"ledger/{i}"}))
        while True:
            message = await receive(socket)
            path = message.get("actor")
            if "status" in message:
                assert message["status"] == 503, message
                raise EOFError
            if "view" in message:
                view = message["view"]
                assert view["total"] >= self.views.get(path, view)["total"], (view, self.views[path])
                self.views[path] = view
                if path not in self.last:
                    first[path] = self.last[path] = view["total"]
            elif "missed" in message:
                self.last[path] = None
                self.gaps += 1
            elif "event" in message:
                number, last = message["data"], self.last[path]
                is_early = number <= first.pop(path, 0)  # the first event may be older than the first view
                assert last is None or number == last + 1 or is_early, (path, last, number)
                self.last[path] = number
                self.events += 1

    def has_seen(self, path, view):
        return self.views.get(path) == view and self.last.get(path, -1) in (None, view["total"])


async def until(condition):
    while not condition():
        await asyncio.sleep(0.02)


async def ask(urls, message):
    async def use(socket):
        await socket.send(json.dumps({"id": 1, **message}))
        while (answer := await receive(socket)).get("id") != 1:
            pass
        if "status" in answer:
            raise EOFError
        return answer["result"]

    return await reconnect(urls, "auditor", use)


async def direct(urls, writers, writing, watchers):
    while await asyncio.to_thread(sys.stdin.readline):
        goals = [writer.done + 2 * WINDOW for writer in writers]
        await until(lambda: all(writer.done >= goal for writer, goal in zip(writers, goals)))
        print("progress", flush=True)
    for writer in writers:
        writer.goal = writer.done + WINDOW  # includes every call that has been sent
    await asyncio.gather(*writing)
    for i in range(LEDGERS):
        path = f"ledger/{i}"
        view = await ask(urls, {"view": path})
        last = {writer.user: writer.done for writer in writers if writer.path == path}
        assert view == {"last": last, "total": sum(last.values()), "faults": 0}, (view, last)
        print("awaiting", path, view, file=sys.stderr, flush=True)
        await until(lambda: all(watcher.has_seen(path, view) for watcher in watchers))
    print(sum(writer.done for writer in writers), "calls,", sum(writer.repeats for writer in writers), "repeats,",
          sum(watcher.events for watcher in watchers), "events,", sum(watcher.gaps for watcher in watchers), "gaps")


async def load(*urls):
    for i in range(LEDGERS):
        await ask(urls, {"call": f"ledger/{i}/open"})
    writers = [Writer(i) for i in range(WRITERS)]
    writing = [asyncio.create_task(reconnect(urls, writer.user, writer.use)) for writer in writers]
    watchers = [Watcher() for _ in urls]  # one stays with each node
    watching = [asyncio.create_task(reconnect([url], "watcher", each.use)) for url, each in zip(urls, watchers)]
    director = asyncio.create_task(direct(urls, writers, writing, watchers))
    pending = {director, *writing, *watching}
    while not director.done():
        done, pending = await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
        for task in done:
            if task.exception():
                task.print_stack()
                os._exit(1)  # a thread may be reading stdin


asyncio.run({"check": check, "load": load}[sys.argv[1]](*sys.argv[2:]))
