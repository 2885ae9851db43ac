// node store_model.mjs FIRST_SEED COUNT: a store keeps its last value unless the user may no longer see it.
//
// Random histories of tokens, outages and answers run against a mock gateway in virtual time. Each value names the user and
// the claims for which it was made, so every snapshot can be judged by itself and by the one before it.
import assert from "node:assert/strict";
import { connect } from "../../../lua/phub/app/gateway/client/client.js";

const OUTAGES = ["unreachable", "busy"], CONFIRM_MS = 30_000, HEARTBEAT_MS = 2000;

// ---- virtual time and seeded randomness

let now = Date.UTC(2026, 0), randomState = 0;
const timers = new Set();
globalThis.setTimeout = (run, ms) => {
  const timer = { run, at: now + ms };
  timers.add(timer);
  return timer;
};
globalThis.clearTimeout = (timer) => timers.delete(timer);
performance.now = Date.now = () => now;
Math.random = () => (randomState = (Math.imul(randomState, 1664525) + 1013904223) >>> 0) / 2 ** 32;
const pick = (list) => list[Math.floor(Math.random() * list.length)];

async function pass(ms) {
  const end = now + ms;
  for (;;) {
    await new Promise(setImmediate);
    const next = [...timers].reduce((first, timer) => (timer.at < first.at ? timer : first), { at: Infinity });
    now = Math.max(now, Math.min(next.at, end));
    if (next.at > end) return;
    timers.delete(next);
    next.run();
  }
}

// ---- the gateway

class Gateway {
  network = "up"; // or "down", or "silent"
  answer = "value"; // or "none", or the code of an error
  version = 0;
  connections = new Set();
  static STATUSES = { not_found: 404, busy: 503 }; // these refuse the watch

  open(send, end) {
    const connection = { send, end, watched: new Set() };
    const beat = () => {
      if (!this.connections.has(connection)) return;
      this.say(connection, {});
      setTimeout(beat, HEARTBEAT_MS);
    };
    this.connections.add(connection);
    setTimeout(beat, HEARTBEAT_MS);
    return connection;
  }

  say(connection, message) {
    if (this.network === "up" && this.connections.has(connection)) connection.send(JSON.stringify(message));
  }

  authenticate(connection, token) {
    connection.claims = JSON.parse(atob(token.split(".")[1]));
  }

  show(connection, actor) {
    const { answer: code, version } = this, { sub, org } = connection.claims, status = Gateway.STATUSES[code];
    if (status) connection.watched.delete(actor);
    if (code === "value") this.say(connection, { actor, view: { sub, org, version } });
    else if (code !== "none") this.say(connection, { actor, status, error: { code, message: code } });
  }

  change(answer) {
    this.answer = answer;
    this.version++;
    for (const connection of this.connections) for (const actor of [...connection.watched]) this.show(connection, actor);
  }

  setNetwork(network) {
    if (network === this.network) return;
    this.network = network;
    if (network === "silent") return;
    for (const connection of [...this.connections]) if (this.connections.delete(connection)) connection.end();
  }

  async fetch(url, { headers, signal }) {
    const queue = [];
    let wake;
    function push(item) {
      queue.push(item);
      wake?.();
    }
    const aborted = new Promise((_, reject) => signal.addEventListener("abort", () => reject(new Error("aborted"))));
    aborted.catch(() => this.connections.delete(connection));
    const connection = this.open((text) => push({ value: Buffer.from(`data: ${text}\n\n`) }), () => push({ done: true }));
    if (this.network === "down") throw new Error("no network");
    if (this.network === "silent") await aborted;
    this.authenticate(connection, headers.get("Authorization"));
    connection.watched = new Set(new URL(url).searchParams.getAll("actor"));
    for (const actor of [...connection.watched]) this.show(connection, actor);
    async function read() {
      while (queue.length === 0) await Promise.race([aborted, new Promise((resolve) => (wake = resolve))]);
      return queue.shift();
    }
    const body = { getReader: () => ({ read }), cancel: () => this.connections.delete(connection) };
    return { ok: true, headers: new Map([["Phub-Heartbeat", HEARTBEAT_MS]]), body };
  }

  socketClass() {
    const gateway = this;
    return class {
      constructor() {
        this.connection = gateway.open((data) => setTimeout(() => this.onmessage({ data }), 1), () => this.onclose());
        setTimeout(() => ({ up: this.onopen, down: this.onerror })[gateway.network]?.(), 1);
      }

      send(text) {
        const { connection } = this, { token, watch, unwatch, id } = JSON.parse(text);
        if (token) {
          gateway.authenticate(connection, token);
          gateway.say(connection, { ready: true, max_bytes: 1000 });
        } else if (watch) {
          connection.watched.add(watch);
          gateway.show(connection, watch);
        } else if (unwatch) {
          connection.watched.delete(unwatch);
          gateway.say(connection, { id, result: true });
        }
      }

      close() {
        gateway.connections.delete(this.connection);
      }
    };
  }
}

// ---- the login service

// `given` has the claims that the client knows. Each is given twice, so that the client takes none for a nonce.
class Login {
  wanted = { sub: "user0", org: 0 };
  given = this.wanted;
  answers = 0;
  changedAt = new Map(); // when the client got the successor of each `org`
  isDown = false;

  token() {
    if (this.isDown) throw new Error("the login is down");
    if (++this.answers > 2 && this.wanted !== this.given) {
      this.changedAt.set(this.given.org, now);
      this.given = this.wanted;
      this.answers = 1;
    }
    return `x.${btoa(JSON.stringify({ ...this.given, jti: Math.random() }))}.x`;
  }
}

// ---- the rule

const reached = new Set();

function judge(before, after, login) {
  const { value } = after, isOutage = ({ error }) => OUTAGES.includes(error?.code);
  const hasOtherClaims = (shown) => shown.org !== login.given.org;
  const isOverdue = (shown) => now >= login.changedAt.get(shown.org) + CONFIRM_MS;
  if (value) {
    assert.equal(value.sub, login.given.sub, "a value of another user");
    assert.ok(!after.error || isOutage(after), "a value beside an error that is no outage");
    assert.equal(hasOtherClaims(value), after.status === "loading", "`loading` must mark the values of earlier claims");
    assert.ok(!hasOtherClaims(value) || now <= login.changedAt.get(value.org) + CONFIRM_MS, "an overdue value");
    assert.ok(after.status === "ready" || value === before.value, "a value that is not the last one");
    return void reached.add(`kept beside ${after.status}`);
  }
  assert.notEqual(after.status, "ready");
  if (!before.value) return;
  const causes = {
    "another user": before.value.sub !== login.given.sub,
    "another error": after.error && !isOutage(after),
    "an outage after other claims": hasOtherClaims(before.value) && isOutage(after),
    "other claims in an outage": hasOtherClaims(before.value) && isOutage(before),
    "no confirmation": hasOtherClaims(before.value) && isOverdue(before.value),
  };
  const cause = Object.keys(causes).find((name) => causes[name]);
  assert.ok(cause, "the value was removed without a cause");
  reached.add(`removed for ${cause}`);
}

async function runHistory(seed, transport) {
  randomState = Math.imul(seed, 2654435761);
  timers.clear();
  const gateway = new Gateway(), login = new Login(), problems = [];
  globalThis.fetch = (...args) => gateway.fetch(...args);
  const options = { transport, token: () => login.token(), WebSocket: gateway.socketClass(), onState() {} };
  const client = connect("https://phub.invalid", options), project = client.project("a");
  const stores = [project.view.live(), project.page.live()];
  const checks = stores.map((store) => {
    let before = store.getSnapshot();
    function check(after = store.getSnapshot()) {
      try {
        judge(before, after, login);
      } catch ({ message }) {
        problems.push(`${message}: ${JSON.stringify({ now, before, after, claims: login.given })}`);
      }
      before = after;
    }
    store.subscribe(check);
    return check;
  });
  const changeClaims = () => (login.wanted = { ...login.wanted, org: login.wanted.org + 1 });
  const heal = () => {
    login.isDown = false;
    gateway.setNetwork("up");
    gateway.change("value");
  };
  const steps = [
    heal, heal, heal, changeClaims, changeClaims, changeClaims,
    () => (login.wanted = { sub: `user${login.wanted.org + 1}`, org: login.wanted.org + 1 }),
    () => gateway.setNetwork(pick(["down", "silent"])),
    () => (login.isDown = true),
    () => gateway.change(pick(["refused", "forbidden", "view_failed", "not_found"])),
    () => gateway.change(pick(["busy", "none"])),
    () => pick(stores).refresh(),
  ];
  for (let i = 0; i < 60; i++) {
    pick(steps)();
    await pass(pick([0, 0, 10, 3000, 8000, 40_000]));
    for (const check of checks) check();
  }
  heal();
  await pass(80_000);
  assert.ok(problems.length === 0, `seed ${seed} over ${transport}: ${problems[0]}`);
  const value = { ...login.wanted, version: gateway.version };
  for (const store of stores) assert.deepEqual(store.getSnapshot(), { status: "ready", value }, `seed ${seed} over ${transport}`);
  client.close();
  await pass(10_000);
}

const [first, count] = process.argv.slice(2).map(Number);
for (let seed = first; seed < first + count; seed++) {
  for (const transport of ["http", "socket"]) await runHistory(seed, transport);
}
console.log([...reached].sort().join("\n"));
