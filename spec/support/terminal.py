"""Runs a command on a pseudo-terminal. Each line of the input is a JSON string of keys to type.

What the terminal shows goes to stderr. At the end, stdout says whether the terminal's modes were restored.
"""
import json
import os
import select
import subprocess
import sys
import termios

master, slave = os.openpty()
before = termios.tcgetattr(slave)
child = subprocess.Popen(["setsid", "--ctty", "--wait"] + sys.argv[1:], stdin=slave, stdout=slave, stderr=slave)
pending = b""
while child.poll() is None or select.select([master], [], [], 0)[0]:
    for source in select.select([master, 0], [], [], 0.05)[0]:
        data = os.read(source, 4096)
        if source == master:
            os.write(2, data)
            continue
        if not data:
            child.kill()
            sys.exit(1)
        *lines, pending = (pending + data).split(b"\n")
        for line in lines:
            os.write(master, json.loads(line).encode())
print("exit", child.returncode, "restored" if termios.tcgetattr(slave) == before else "changed", flush=True)
