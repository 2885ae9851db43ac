// node rotation_load.mjs SECRET URL...: backends and users call all nodes on both transports, and any failure ends the program.
// A line of stdin is the backends' secret from then on. It is answered when every caller has completed three more calls.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../../lua/phub/app/gateway/client/client.js";

let [secret, ...urls] = process.argv.slice(2);
let isRunning = true, logins = 0;

// The nodes take turns in signing the tokens.
async function logIn() {
  for (;;) {
    const token = await fetch(`${urls[logins++ % urls.length]}/login`).then((reply) => reply.ok && reply.text()).catch(() => null);
    if (token) return token;
  }
}

const callers = urls.flatMap((url) => ["http", "socket"].flatMap((transport) =>
  [() => secret, logIn].map((token) => ({ client: connect(url, { transport, token }), count: 0 }))));
const runs = callers.map(async (caller, name) => {
  for (; isRunning; await sleep(100)) assert.equal(await caller.client.wallet(name).deposit({ amount: 1 }), ++caller.count);
  caller.client.close();
});

for await (secret of createInterface({ input: process.stdin })) {
  const before = callers.map(({ count }) => count);
  while (callers.some(({ count }, i) => count < before[i] + 3)) await sleep(10);
  console.log("progress");
}
isRunning = false;
await Promise.all(runs);
