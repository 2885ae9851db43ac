"""A client of protocol_app.lua on the library websockets: protocol_peer.py URL"""
import asyncio
import sys

import websockets


async def refusal(url, **options):
    try:
        await websockets.connect(url, open_timeout=60, **options)
    except websockets.InvalidHandshake as error:
        return str(error)


async def check(site):
    url = site.replace("http", "ws", 1) + "/picky/python"
    options = {"subprotocols": ["v1", "v2.Chat"], "open_timeout": 60, "ping_interval": None, "origin": site}
    socket = await websockets.connect(url, **options)
    assert socket.subprotocol == "v2.Chat"
    assert await socket.recv() == "open"
    for sent, wanted in [
        ("é" * 70000, "é" * 70000),
        (bytes(range(256)), bytes(range(256))),
        (["A ", "fragmented ", "text"], "A fragmented text"),
        ([b"\xff", b"", b"\x00"], b"\xff\x00"),
    ]:
        await socket.send(sent)
        assert await socket.recv() == wanted
    await (await socket.ping(b"alive"))
    await socket.send("close 4000 tschüss")
    await socket.wait_closed()
    assert (socket.close_code, socket.close_reason) == (4000, "tschüss")

    socket = await websockets.connect(url + "_polite", **options)
    await socket.close(4001)
    assert socket.close_code == 4001
    assert "400" in await refusal(url, subprotocols=["v3"])
    assert "403" in await refusal(url, subprotocols=["v1"], origin="https://other.example")


asyncio.run(check(sys.argv[1]))
