// Tests of the JavaScript client's transport "socket", against scripted WebSockets.
import assert from "node:assert/strict";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../../lua/phub/app/gateway/client/client.js";

async function until(condition) {
  while (!condition()) await sleep(2);
}

// A client, and the functions with which a test plays its gateway.
function scripted(t, options, urls = "https://phub.invalid/api/") {
  const opened = [];
  class WebSocket {
    sent = [];
    constructor(url) {
      this.url = url;
      opened.push(this);
    }
    send(text) {
      this.sent.push(JSON.parse(text));
    }
    close() {
      this.isClosed = true;
    }
    say(...messages) {
      for (const message of messages) this.onmessage({ data: JSON.stringify(message) });
    }
    async take(count) {
      await until(() => this.sent.length >= count);
      return this.sent.splice(0, count);
    }
  }
  let nonces = 0;
  async function open() {
    await until(() => opened.length > 0);
    const socket = opened.shift();
    socket.onopen();
    [socket.hello] = await socket.take(1);
    return socket;
  }
  async function accept(more) {
    const socket = await open();
    socket.say({ ready: true, max_bytes: 1000, nonce: `n${++nonces}`, ...more });
    return socket;
  }
  const client = connect(urls, { transport: "socket", WebSocket, ...options });
  t.after(() => client.close());
  return { client, open, accept };
}

const failure = (id, status, code) => ({ id, status, error: { code, message: code } });

function record(reference) {
  const seen = [], note = (value) => seen.push(value);
  const handlers = { onEvent: (...event) => note(event), onMissed: () => note("missed") };
  return [seen, reference.watch(note, (error) => note(error.code), handlers)];
}

test("chains the calls to one actor, and sends them again in order with their keys", async (t) => {
  const { client, accept } = scripted(t, { token: "t" });
  const results = Promise.all([client.a("b/c").m({ n: 1 }), client.a("b/c").m({ n: 2 }, { key: "own" }), client.a("d").m()]);
  const first = await accept(), [one, two, other] = await first.take(3);
  assert.deepEqual([first.url, first.hello], ["wss://phub.invalid/api/_socket", { token: "t" }]);
  assert.deepEqual(two, { id: 2, call: "a/b/c/m", args: { n: 2 }, key: "own", key_lifetime: 86400, after: 1 });
  assert.deepEqual([one.key_lifetime, other.after, one.key === other.key], [600, undefined, false]);
  first.say(failure(one.id, 504, "timeout"), { id: other.id, result: null });
  const late = client.a("b/c").m({ n: 3 });
  first.say(failure(two.id, 503, "busy"));
  const again = await first.take(3);
  assert.deepEqual(again.map(({ id, after, args }) => [id, after, args.n]), [[4, undefined, 1], [5, 4, 2], [6, 5, 3]]);
  first.onclose();
  const second = await accept(), last = await second.take(3);
  assert.deepEqual(last.map(({ key }) => key), [one.key, "own", again[2].key]);
  second.say(...last.map(({ id, args }) => ({ id, result: args.n })));
  assert.deepEqual([await results, await late], [[1, 2, null], 3]);
});

test("has at most 32 unanswered calls to an actor", async (t) => {
  const { client, accept } = scripted(t);
  const results = Promise.all(Array.from({ length: 40 }, () => client.a("b").m()));
  const socket = await accept();
  assert.equal(socket.sent.length, 32);
  for (let id = 1; id <= 40; id++) socket.say({ id, result: id });
  assert.equal((await results)[39], 40);
});

test("tells a call that did not run from one with an unknown outcome", async (t) => {
  const { client, open, accept } = scripted(t);
  const outcome = (...values) => client.a("b").m(...values).catch((error) => `${error.code} ${error.key ?? ""}`.trim());
  assert.equal(await outcome({}, { timeout: 1 }), "unreachable");
  const controller = new AbortController(), { signal } = controller;
  const outcomes = [outcome({ text: "é".repeat(500) }), outcome(), outcome({}, { key: "k", signal }), outcome({}, { key: "l" })];
  const socket = await accept(), [refused] = await socket.take(3);
  socket.say(failure(refused.id, 422, "refused"));
  controller.abort();
  socket.onerror();
  const next = await open();
  outcomes.push(outcome());
  next.say(failure(undefined, 401, "unauthorized"));
  assert.deepEqual(await Promise.all(outcomes), ["too_large", "refused", "unknown_outcome k", "unknown_outcome l", "unauthorized"]);
});

test("does not send a call again after half of its key's lifetime by the wall clock", async (t) => {
  const { client, accept } = scripted(t), result = assert.rejects(client.a("b").m(), { code: "unknown_outcome" });
  (await accept()).onclose();
  const later = Date.now() + 300_000;
  t.mock.method(Date, "now", () => later);
  assert.deepEqual((await accept()).sent, []);
  await result;
});

test("turns to the next gateway after silence, and after repeated failures", async (t) => {
  const { client, accept } = scripted(t, {}, ["http://one.invalid", "http://two.invalid"]);
  const result = client.a("b").m(), silent = await accept(), failing = await accept();
  for (let i = 0; i < 3; i++) failing.say(failure((await failing.take(1))[0].id, 503, "partitioned"));
  const last = await accept();
  last.say({ id: 1, result: 5 });
  assert.deepEqual([await result, silent.isClosed, failing.isClosed], [5, true, true]);
  assert.deepEqual([failing.url === silent.url, last.url === silent.url], [false, true]);
});

test("shares a watch, and reports a gap after the first view of a new socket", async (t) => {
  const { client, accept } = scripted(t), actor = "a/b";
  const [early] = record(client.a("b")), first = await accept();
  first.say({ actor, view: 1 }, { actor, event: "e", data: null }, { actor, missed: true }, {}, { actor, unknown: 1 });
  const [late] = record(client.a("b"));
  await until(() => late.length === 1);
  first.say({ actor, error: { code: "view_failed" } }, { actor, view: 2 });
  first.onclose();
  const second = await accept();
  second.say({ actor, view: 2 }, { actor, ...failure(undefined, 503, "busy") });
  assert.deepEqual([first.sent, await second.take(2)], [[{ watch: actor }], [{ watch: actor }, { watch: actor }]]);
  second.say({ actor, view: 3 }, { actor, ...failure(undefined, 403, "forbidden") }, { actor, view: 4 });
  const rest = ["view_failed", 2, "missed", 3, "missed", "forbidden"];
  assert.deepEqual([early, late], [[1, ["e", null], "missed", ...rest], [1, ...rest]]);
});

test("does not take the messages of an ended watch for those of the next", async (t) => {
  const { client, accept } = scripted(t), actor = "a/b";
  const [, stop] = record(client.a("b")), socket = await accept();
  stop();
  const [, { id }] = await socket.take(2), [seen] = record(client.a("b"));
  await socket.take(1);
  socket.say({ actor, view: 1 }, { actor, event: "old" }, { id, result: true }, { actor, view: 2 });
  assert.deepEqual(seen, [2]);
});

test("renews a token, and keeps a watch after a refused one only if a function gives them", async (t) => {
  let tokens = 0;
  const renewing = scripted(t, { token: async () => `t${++tokens}` }), fixed = scripted(t, { token: "t" });
  for (const { client, open } of [renewing, fixed]) {
    const [seen] = record(client.a("b"));
    (await open()).say(failure(undefined, 401, "unauthorized"));
    await until(() => seen[0] === "unauthorized");
  }
  const socket = await renewing.accept({ expires_in: 0.1 });
  assert.deepEqual([socket.hello, ...(await socket.take(2))], [{ token: "t2" }, { watch: "a/b" }, { token: "t3" }]);
  fixed.client.a("c").watch(() => {});
  assert.deepEqual(await (await fixed.accept()).take(1), [{ watch: "a/c" }]);
});

test("passes on the error of the function `token`", async (t) => {
  const { client } = scripted(t, { token: () => Promise.reject(new Error("logged out")) });
  await assert.rejects(client.a("b").m(), /logged out/);
});

test("closes its socket when the last call has ended, and can be used again", async (t) => {
  const { client, accept } = scripted(t);
  for (const value of [1, 2]) {
    const result = client.a("b").m(), socket = await accept();
    client.close();
    socket.say({ id: 1, result: value });
    assert.equal(await result, value);
    await until(() => socket.isClosed);
  }
});

test("refuses wrong options", (t) => {
  assert.throws(() => connect("http://phub.invalid", { transport: "ws" }), TypeError);
  assert.throws(() => scripted(t).client.a("b").watch(() => {}, null, { onEvent: 5 }), TypeError);
});

const jwt = (claims) => `e30.${Buffer.from(JSON.stringify(claims)).toString("base64url")}.c2ln`;

test("ends the previous user's calls and views, and goes on watching as the next", async (t) => {
  let token = jwt({ sub: "ann" });
  const { client, accept } = scripted(t, { token: () => token }), actor = "a/b";
  const outcome = () => client.a("b").m().catch((error) => error.code);
  const [seen] = record(client.a("b")), outcomes = Array.from({ length: 33 }, outcome), first = await accept();
  first.say({ actor, view: 1 });
  token = jwt({ sub: "ann", iss: "other" });
  first.say({ actor, view: 2 });
  outcomes.push(outcome());
  const second = await accept();
  second.say({ actor, view: 1 }, { id: 1, result: "done" });
  assert.deepEqual((await Promise.all(outcomes)).slice(31), ["unknown_outcome", "user_changed", "done"]);
  assert.deepEqual([seen, second.hello, second.sent.length, first.isClosed], [[1, 1, "missed"], { token }, 2, true]);
});

test("notices a change of user at once after a single slow renewal of the token", async (t) => {
  let token = jwt({ sub: "ann" });
  const { client, accept } = scripted(t, { token: async () => token }), actor = "a/b";
  const [seen] = record(client.a("b")), socket = await accept();
  token = sleep(50, jwt({ sub: "ann" }));
  socket.say({ actor, view: 1 });
  await until(() => seen.length > 0);
  token = jwt({ sub: "bob" });
  socket.say({});
  await sleep(0);
  assert.ok(socket.isClosed);
});

test("holds views for a token that waits for I/O, and asks once for all that have arrived", async (t) => {
  let token = jwt({ sub: "ann" }), questions = 0;
  const { client, accept } = scripted(t, { token: () => sleep(20, token, void questions++) }), actor = "a/b";
  const [seen] = record(client.a("b")), socket = await accept();
  for (let view = 1; view <= 100; view++) socket.say({ actor, view });
  await until(() => seen.length === 100);
  assert.ok(questions < 10, `${questions} questions`);
  token = jwt({ sub: "bob" });
  const [late] = record(client.a("b"));
  socket.say({ actor, view: "secret" }, { actor, event: "secret" });
  await until(() => socket.isClosed || seen.length > 100);
  assert.deepEqual([seen.slice(100), late], [[], []]);
});

test("seldom asks a token that waits for I/O at heartbeats, and holds no answer for it", async (t) => {
  let token = Promise.resolve(jwt({ sub: "ann" })), questions = 0;
  const { client, accept } = scripted(t, { token: () => (questions++, token) });
  record(client.a("b"));
  const result = client.a("b").m(), socket = await accept();
  await socket.take(2);
  [token, questions] = [new Promise(() => {}), 0];
  socket.say({}, {}, {}, { id: 1, result: 5 });
  assert.deepEqual([await result, questions], [5, 1]);
});

test("lets replies overtake the views that wait for the token, and shows those to no other user", async (t) => {
  let token = jwt({ sub: "ann" }), answer;
  const { client, accept } = scripted(t, { token: () => token }), actor = "a/b", results = [];
  const [seen] = record(client.a("b")), note = (outcome) => results.push(outcome);
  for (let i = 0; i < 2; i++) client.a("b").m({}, { timeout: 30_000 }).then(note, note);
  const socket = await accept();
  await socket.take(3);
  token = new Promise((resolve) => (answer = resolve));
  socket.say({ actor, view: "secret" }, { id: 1, result: 5 }, { actor, event: "secret" }, { id: 2, result: 6 });
  await until(() => results.length === 2 || socket.isClosed);
  answer(jwt({ sub: "bob" }));
  assert.deepEqual(results, [5, 6]);
  await until(() => socket.isClosed);
  assert.deepEqual(seen, []);
});

test("keeps a reply behind a view if the token is at hand", async (t) => {
  const { client, accept } = scripted(t, { token: async () => jwt({ sub: "ann" }) });
  const [seen] = record(client.a("b")), result = client.a("b").m(), socket = await accept();
  await socket.take(2);
  socket.say({ actor: "a/b", view: 1 }, { actor: "a/b", view: 2 }, { id: 1, result: 5 });
  assert.deepEqual([await result, seen], [5, [1, 2]]);
});

test("does not begin a watch with a view of the previous one that has waited for the token", async (t) => {
  let token = jwt({ sub: "ann" });
  const { client, accept } = scripted(t, { token: () => token }), actor = "a/b";
  const stop = client.a("b").watch(() => {}), socket = await accept();
  await socket.take(1);
  stop();
  const [{ id }] = await socket.take(1), [seen] = record(client.a("b"));
  await socket.take(1);
  token = sleep(50, token);
  socket.say({ actor, view: "old" }, { id, result: null }, { actor, view: "new" });
  await until(() => seen.includes("new"));
  assert.deepEqual(seen, ["new"]);
});

test("gives up its socket, and the views that it holds, if the token does not come", async (t) => {
  let token = jwt({ sub: "ann" });
  const { client, accept } = scripted(t, { token: () => token });
  const [seen] = record(client.a("b")), socket = await accept();
  token = new Promise(() => {});
  socket.say({ actor: "a/b", view: 1 });
  await until(() => socket.isClosed || seen.length > 0 || socket.say({}));
  assert.deepEqual(seen, []);
});

test("is idle, not offline, while nobody is signed in", async (t) => {
  let token;
  const states = [], { client, open, accept } = scripted(t, { token: () => token, onState: (state) => states.push(state) });
  const [seen] = record(client.a("b"));
  for (let i = 0; i < 3; i++) (await open()).say(failure(undefined, 401, "unauthorized"));
  await until(() => seen.length === 3);
  token = jwt({ sub: "ann" });
  await accept();
  await until(() => states.includes("online"));
  assert.deepEqual(states, ["connecting", "idle", "online"]);
});

test("does not fail the next user's call when the previous token is refused", async (t) => {
  let token, signIn;
  const { client, open, accept } = scripted(t, { token: () => token });
  const [seen] = record(client.a("b")), signedOut = await open();
  token = new Promise((resolve) => (signIn = resolve));
  const outcome = client.a("b").m().catch((error) => error.code);
  signedOut.say(failure(undefined, 401, "unauthorized"));
  await until(() => seen.length > 0);
  signIn(jwt({ sub: "bob" }));
  (await accept()).say({ id: 1, result: "done" });
  assert.equal(await outcome, "done");
});

test("keeps the order of calls whose tokens arrive in another order", async (t) => {
  let ms = 60;
  const { client, accept } = scripted(t, { token: () => sleep((ms /= 2), jwt({ sub: "ann" })) });
  record(client.a("b"));
  const socket = await accept(), results = [1, 2].map((n) => client.a("b").m({ n }));
  socket.say(...(await socket.take(3)).slice(1).map(({ id }) => ({ id, result: id })));
  assert.deepEqual(await Promise.all(results), [1, 2]);
});

test("connects again if the socket closes before it is ready, and warns when it stays offline", async (t) => {
  const { mock } = t.mock.method(console, "warn", () => {});
  const { client, open, accept } = scripted(t), result = client.a("b").m();
  for (let i = 0; i < 3; i++) (await open()).onclose();
  (await accept()).say({ id: 1, result: 5 });
  assert.deepEqual([await result, mock.callCount()], [5, 1]);
});

test("sends other claims before each call, and watches again if a refusal may be that of earlier claims", async (t) => {
  let token = jwt({ sub: "ann", org: 0 });
  const { client, accept } = scripted(t, { token: () => token }), actor = "a/b";
  const [seen] = record(client.a("b")), socket = await accept();
  await socket.take(1);
  for (const [exp, org] of [0, 1, 0, 1, 0, 1].entries()) {
    token = jwt({ exp, org, sub: "ann" });
    const result = client.a("b").m(), { id } = socket.sent.pop();
    const before = socket.sent.splice(0);
    assert.deepEqual(before.filter(({ unwatch }) => !unwatch), exp === 0 ? [] : [{ token }]);
    for (const request of [...before.filter(({ unwatch }) => unwatch), { id }]) socket.say({ id: request.id, result: true });
    await result;
    assert.deepEqual(socket.sent.splice(0), exp === 0 ? [] : [{ watch: actor }]);
  }
  socket.say({ actor, ...failure(undefined, 403, "forbidden") });
  assert.deepEqual([await socket.take(1), seen], [[{ watch: actor }], []]);
});

test("shows no further view or event of earlier claims, but goes on through a renewal", async (t) => {
  let token = jwt({ sub: "ann", org: "north" });
  const { client, accept } = scripted(t, { token: () => token }), actor = "a/b", snapshots = [];
  client.a("b").view.live().subscribe(({ status, value }) => snapshots.push(status === "ready" ? value : [status, value]));
  const [seen] = record(client.a("b")), socket = await accept();
  socket.say({ actor, view: 1 });
  token = jwt({ sub: "ann", org: "north", exp: 1, at_hash: "x" });
  socket.say({ actor, view: 2 });
  token = jwt({ sub: "ann", org: "south" });
  socket.say({ actor, view: "north" }, { actor, event: "north" });
  assert.deepEqual([seen, snapshots], [[1, 2], [["loading", undefined], 1, 2, ["loading", 2]]]);
  assert.deepEqual(await socket.take(4), [{ watch: actor }, { id: 1, unwatch: actor }, { token }, { watch: actor }]);
  socket.say({ id: 1, result: true }, { ready: true }, { actor, view: 2 });
  assert.deepEqual([seen, snapshots.at(-1)], [[1, 2, 2, "missed"], 2]);
});

for (const [kind, claimAt] of Object.entries({ random: Math.random, "the time": (step, began) => began + step })) {
  test(`keeps its watches through calls if an unknown claim is ${kind}`, async (t) => {
    let step = 0;
    const began = Math.floor(Date.now() / 1000), actor = "a/b";
    const { client, accept } = scripted(t, { token: () => jwt({ sub: "ann", made: claimAt(step, began) }) });
    const [seen] = record(client.a("b")), socket = await accept();
    while (++step <= 8) {
      const result = client.a("b").m(), sent = socket.sent.splice(0);
      for (const { id, token } of sent) if (id || token) socket.say(id ? { id, result: true } : { ready: true });
      await result;
      socket.say({ actor, view: step });
      if (step > 3) assert.deepEqual([sent.filter(({ unwatch }) => unwatch), seen.at(-1)], [[], step]);
    }
  });
}

test("resolves a refresh with no view that was in transit, and with an error if none comes", async (t) => {
  const { client, accept } = scripted(t), actor = "a/b", store = client.a("b").view.live();
  store.subscribe(() => {});
  const socket = await accept(), first = store.refresh(), [, { id }] = await socket.take(3), second = store.refresh();
  socket.say({ actor, view: "old" }, { id, result: true }, { actor, view: "new" });
  assert.equal((await first).value, "new");
  client.close();
  assert.match((await second).error.message, /closed/);
  assert.equal((await scripted(t, { timeout: 20 }).client.a("b").view.live().refresh()).error.code, "unreachable");
});

test("lets a store recover with an unchanged view, and ask again after a refusal", async (t) => {
  const { client, open, accept } = scripted(t, { token: () => "t" }), actor = "/a/b/page?", seen = [];
  client.a("b").page.live().subscribe(({ status, value, error }) => seen.push(value ?? error?.status ?? status));
  const first = await accept();
  first.say({ actor, view: 1 });
  first.onclose();
  for (let i = 0; i < 2; i++) (await open()).say(failure(undefined, 401, "unauthorized"));
  const second = await accept(), later = performance.now() + 60_000;
  second.say({ actor, view: 1 }, { actor, ...failure(undefined, 404, "not_found") });
  t.mock.method(performance, "now", () => later);
  await second.take(2);
  second.say({ actor, view: 2 });
  assert.deepEqual(seen, ["loading", 1, 401, 1, 404, 2]);
});

test("keeps an equal value as the same object, and removes an unconfirmed one when the client is closed", async (t) => {
  let token = jwt({ sub: "ann", org: "north" });
  const { client, accept } = scripted(t, { token: () => token }), actor = "a/b", store = client.a("b").view.live();
  store.subscribe(() => {});
  const socket = await accept();
  socket.say({ actor, view: [1] });
  const { value } = store.getSnapshot();
  token = jwt({ sub: "ann", org: "south" });
  socket.say({}, { id: 1, result: true }, { ready: true });
  assert.deepEqual(store.getSnapshot(), { status: "loading", value });
  socket.say({ actor, view: [1] });
  assert.ok(store.getSnapshot().status === "ready" && store.getSnapshot().value === value);
  token = jwt({ sub: "ann", org: "south", role: "guest" });
  socket.say({});
  assert.deepEqual(store.getSnapshot(), { status: "loading", value });
  client.close();
  assert.deepEqual(store.getSnapshot(), { status: "loading" });
});

test("gives clients and references no prototype, which Svelte's $state would wrap", (t) => {
  const { client } = scripted(t);
  for (const object of [client, client.a("b")]) assert.equal(Object.getPrototypeOf(object), null);
});
