// node load.mjs URL...: moves money between wallets and watches them, until stdin ends. Then checks the books and the
// views. Answers each line of stdin with "progress" when every caller has completed two more calls.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { connect } from "../../../lua/phub/app/gateway/client/client.js";

const WALLETS = 12, CALLERS = 8, FUNDS = 1_000_000;
const urls = process.argv.slice(2), options = { token: process.env.PHUB_GATEWAY_SECRET, attemptTimeout: 2000 };
const random = (n) => Math.floor(Math.random() * n);
const expected = Array.from({ length: WALLETS }, () => ({ balance: 0, changes: 0 }));

function book(wallet, amount) {
  expected[wallet].balance += amount;
  expected[wallet].changes++;
}

function fail(problem) {
  console.error(problem);
  process.exit(1);
}

// One watcher stays with each node, and two move between the nodes.
const watchers = [...urls, urls, urls].map((where) => {
  const client = connect(where, options), views = [];
  for (let i = 0; i < WALLETS; i++) {
    client.wallet(i).watch((view) => {
      if (views[i] && !(view?.changes > views[i].changes)) fail({ backwards: i, from: views[i], to: view });
      views[i] = view;
    }, fail);
  }
  return { client, views };
});

for (let i = 0; i < WALLETS; i++) {
  await connect(urls, options).wallet(i).deposit({ amount: FUNDS });
  book(i, FUNDS);
}

let isRunning = true;
const counts = Array(CALLERS).fill(0);
const callers = counts.map(async (_, caller) => {
  for (; isRunning; counts[caller]++) {
    // Money flows only upwards, because two wallets that call each other would deadlock.
    const from = random(WALLETS - 1), to = from + 1 + random(WALLETS - 1 - from), amount = 1 + random(9);
    assert.equal(await connect(urls, options).wallet(from).transfer({ to: `${to}`, amount }), true);
    book(from, -amount);
    book(to, amount);
    await sleep(random(30));
  }
});

for await (const _ of createInterface({ input: process.stdin })) {
  const before = [...counts];
  while (counts.some((count, caller) => count < before[caller] + 2)) await sleep(5);
  console.log("progress");
}
isRunning = false;
await Promise.all(callers);

assert.deepEqual(await Promise.all(expected.map((_, i) => connect(urls, options).wallet(i).view())), expected);
const deadline = Date.now() + 25_000; // before the periodic read, which would hide a lost notice
for (const { client, views } of watchers) {
  while (!isDeepStrictEqual(views, expected) && Date.now() < deadline) await sleep(10);
  assert.deepEqual(views, expected);
  client.close();
}
console.log(`${counts.reduce((a, b) => a + b)} transfers`);
