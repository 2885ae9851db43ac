// node faulty_proxy.mjs SEED PORT...: a TCP proxy that gives its connections to these ports in turn, and prints its own.
// Like nginx, it takes all that a gateway sends, whatever has become of the client. Each line of stdin sets the network:
//
//   healthy    passes everything at once
//   faulty     delays, throttles, stalls, drops and loses connections
//   slow RATE  passes that many bytes a second
//   gone       loses all connections, and refuses new ones
import { connect, createServer } from "node:net";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

let [seed, ...ports] = process.argv.slice(2).map(Number);
let mode = "healthy", rate, count = 0;
const links = new Set();
const random = (n) => (seed = (seed * 48271 + 1) % 2147483647) % n;

function pump(link, from, to) {
  let queue = Promise.resolve();
  async function pass(bytes) {
    if (mode === "faulty") {
      const dice = random(100);
      if (dice < 3) return link.drop();
      if (dice < 4) link.isLost = true;
      await sleep(dice < 6 ? random(2500) : random(20));
    }
    for (let at = 0; at < bytes.length && !link.isLost && !to.destroyed; at += 2000) {
      const piece = bytes.subarray(at, at + 2000), limit = { slow: rate, faulty: link.rate }[mode];
      to.write(piece);
      if (limit) await sleep((piece.length * 1000) / limit);
    }
  }
  from.on("data", (bytes) => (queue = queue.then(() => pass(bytes))));
  from.on("close", () => queue.then(() => link.isLost || to.end()));
  from.on("error", () => {});
}

const server = createServer({ noDelay: true }, (near) => {
  if (mode === "gone") return near.resetAndDestroy();
  const far = connect({ port: ports[count++ % ports.length], host: "127.0.0.1", noDelay: true });
  const link = { rate: random(3) === 0 && 50_000, drop: () => [near, far].forEach((side) => side.destroy()) };
  links.add(link);
  pump(link, near, far);
  pump(link, far, near);
}).listen(0, "127.0.0.1", () => console.log(server.address().port));

for await (const line of createInterface({ input: process.stdin })) {
  [mode, rate] = line.split(" ");
  if (mode === "gone") for (const link of links) link.isLost = true;
  console.log(mode);
}
