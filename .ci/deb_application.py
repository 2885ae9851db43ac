"""A part of .ci/deb: follows the README of `phub new` in the system at argv[1], on a private network."""
import asyncio, datetime, http.server, json, pathlib, re, subprocess, sys, time, urllib.request, zoneinfo
import websockets

ROOT = sys.argv[1]
SECONDS = 120
digests = []


def start(script, user):
    command = ["chroot", f"--userspec={user}", ROOT, "bash", "-ec", "cd /srv/app\n" + script]
    return subprocess.Popen(command, env={"PATH": "/usr/sbin:/usr/bin"}, stdout=subprocess.PIPE, text=True)


def run(script, user):
    process = start(script, user)
    output = process.communicate(timeout=SECONDS)[0]
    assert process.returncode == 0, script + output
    return output


def stop(node):
    node.terminate()
    assert node.wait(SECONDS) == 143


def read(path):
    return pathlib.Path(ROOT + path).read_text()


def readme(text):
    """The first block of commands that contains this text."""
    blocks = re.findall(r"```sh\n(.*?)```", read("/srv/app/README.md"), re.S)
    return next(block for block in blocks if text in block)


def request(path, body=None):
    return urllib.request.urlopen("http://127.0.0.1:8080" + path, body, SECONDS).read()


async def post_and_watch(token, total):
    async with websockets.connect("ws://127.0.0.1:8080/_socket") as socket:
        await socket.send(json.dumps({"token": token}))
        await socket.send(json.dumps({"watch": "board/main"}))
        await socket.send(json.dumps({"id": 1, "call": "board/main/post", "args": {"text": "live"}}))
        while True:
            message = json.loads(await socket.recv())
            assert "error" not in message, message
            if message.get("view") and message["view"]["total"] == total:
                return


def use_page(node, token, total):
    assert node.stdout.readline().startswith("Serving")
    assert b"<title>Board" in request("/")
    assert b"function connect" in request("/_client.js")
    asyncio.run(asyncio.wait_for(post_and_watch(token, total), SECONDS))


class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        digests.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response(204)
        self.end_headers()


def develop():
    receiver = http.server.HTTPServer(("127.0.0.1", 9000), Receiver)
    receiver.timeout = SECONDS
    berlin = zoneinfo.ZoneInfo("Europe/Berlin")
    hours = [datetime.datetime.fromtimestamp(time.time() + later, berlin).hour for later in (0, SECONDS)]
    settings = "export DIGEST_URL=http://127.0.0.1:9000/ DIGEST_CRON='* %d,%d * * *'\n" % tuple(hours)  # not due in UTC

    began = time.monotonic()
    run("phub new .", "app")
    node = start(settings + "exec " + readme("--dev"), "app")
    use_page(node, "", 1)
    print(f"from phub new to a live view in {time.monotonic() - began:.1f} s")
    receiver.handle_request()
    assert digests == [{"new_notes": 1}], digests
    assert json.loads(request("/board/main/post", b'{"text": "hello"}')) == 2
    run(readme("phub check"), "app")
    stop(node)


def deploy():
    """systemd does not run here, so this function starts the unit's command as the unit says."""
    unit = dict(re.findall(r"^(\w+)=(.*)", read("/lib/systemd/system/phub@.service").replace("%i", "board"), re.M))
    service = """set -a; {Environment}; . {EnvironmentFile}; cd {WorkingDirectory}
        install -d -o {User} -m {StateDirectoryMode} /var/lib/{StateDirectory}
        exec setpriv --reuid={User} --regid={User} --clear-groups --no-new-privs {ExecStart}""".format(**unit)
    no_systemd = "systemctl() { :; }\n"

    run(no_systemd + readme("systemctl enable"), "root")
    token = run(readme(".token"), "root").strip().split("#")[1]
    for total in 1, 2:
        node = start(service, "root")
        use_page(node, token, total)
        run(no_systemd + readme(".token") + readme("systemctl restart"), "root")
        stop(node)


subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
develop()
deploy()
