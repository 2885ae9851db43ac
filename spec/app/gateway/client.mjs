// node client.mjs URL TOKEN_OF_ANN: tests of the JavaScript client, against a gateway and against scripted servers.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../../lua/phub/app/gateway/client/client.js";

const [url, token] = process.argv.slice(2);

async function until(condition) {
  while (!condition()) await sleep(5);
}

// A server that gives these answers, and then repeats the last one.
async function scripted(t, ...answers) {
  const requests = [];
  const server = createServer((request, response) => {
    requests.push({ ...request.headers, url: request.url });
    answers[Math.min(requests.length, answers.length) - 1](response);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${server.address().port}`, requests };
}

const reply = (status, body) => (response) => response.writeHead(status).end(body);
const failure = (status, code) => reply(status, JSON.stringify({ error: { code, message: "it did not run" } }));
const reset = (response) => response.destroy();

test("passes names, keys, results and refusals", async () => {
  const client = connect(`${url}/`, { token }), name = "a/b?c#d é";
  assert.deepEqual(await (await client.probe(name)).who({}, { key: "ключ" }), { name, caller: "ann" });
  assert.equal(await client.actor("probe", 7).call("echo", { value: false }), false);
  assert.deepEqual(await client.probe(7).peek({ value: { a: ["&", 1] } }, { read: true }), { a: ["&", 1] });
  assert.equal(await client.probe("absent").view(), null);
  await assert.rejects(client.unknown("a").view(), { status: 404 });
  await assert.rejects(client.wallet("ann").transfer({ to: "b", amount: 3 }), { reason: "no_funds", details: { missing: 3 } });
  for (const wrong of [undefined, "", "..", 1.5]) assert.throws(() => client.wallet(wrong), TypeError);
});

test("refuses numbers and dates that JSON would write as null", async () => {
  const client = connect(url, { token });
  for (const value of [NaN, Infinity, -Infinity, new Date(NaN), { inner: [NaN] }]) {
    await assert.rejects(client.probe(7).peek({ value }), TypeError);
    await assert.rejects(client.probe(7).peek({ value }, { read: true }), TypeError);
    assert.throws(() => client.probe(7).peek.live({ value }), TypeError);
  }
  await assert.rejects(client.list("probe", "all", { below: NaN }), TypeError);
});

test("gives a reader the same arguments with and without `read`", async () => {
  const probe = connect(url, { token }).probe(7);
  const strings = ["123", " true", "null", '"x"', "[draft]", "-", "a b+&", "", "x".repeat(20_000), "é".repeat(4000)];
  for (const value of [...strings, new Date(0), 2n ** 62n, 2 ** 60, false, { a: null }]) {
    assert.deepEqual(await probe.peek({ value }, { read: true }), await probe.peek({ value }));
  }
  for (const value of [2n ** 64n, [null], "\ud800"]) await assert.rejects(probe.peek({ value }, { read: true }), { status: 400 });
});

test("can pass any argument in a URL as NAME.json", async () => {
  async function get(query) {
    const response = await fetch(`${url}/probe/7/peek?${query}`, { headers: { Authorization: `Bearer ${token}` } });
    return response.ok ? response.json() : response.status;
  }
  const queries = ['value.json="12"', "value.json=false", "value.json=null", "value.json=a", "value.json=1&value=1", "other.json=1"];
  assert.deepEqual(await Promise.all(queries.map(get)), ["12", false, await get(""), 400, 400, 400]);
});

test("believes no proxy that a call did not run", async (t) => {
  for (const [status, code] of [[502, "bad_gateway"], [503, "timeout"], [503, 503], [500, "internal"]]) {
    const server = await scripted(t, reply(status, JSON.stringify({ error: { code, message: "no answer" } })));
    await assert.rejects(connect(server.url).a("b").c({}, { timeout: 100 }), { code: "unknown_outcome" });
  }
});

test("shortens the URLs of its streams for a proxy, or reports the refusal", async (t) => {
  for (const [limit, expected] of [[1200, "view"], [200, "error"]]) {
    const server = await scripted(t, (response) => {
      if (response.req.url.length > limit) return reply(414)(response);
      const actors = new URL(response.req.url, url).searchParams.getAll("actor");
      response.write(actors.map((actor) => `data: ${JSON.stringify({ actor, view: 1 })}\n\n`).join(""));
    });
    const client = connect(server.url, { timeout: expected === "error" ? 200 : undefined, onState() {} }), seen = new Map();
    t.after(() => client.close());
    for (let i = 0; i < 60; i++) client.a("x".repeat(40) + i).watch(() => seen.set(i, "view"), () => seen.set(i, "error"));
    await until(() => seen.size === 60);
    assert.deepEqual(new Set(seen.values()), new Set([expected]));
  }
});

test("repeats a call with one key and fresh tokens", async (t) => {
  const server = await scripted(t, reset, reply(502, "<html>"), failure(503, "busy"), failure(504, "exit"), reply(200, "5"));
  let tokens = 0;
  assert.equal(await connect(server.url, { token: async () => `t${++tokens}` }).a("b").c(), 5);
  assert.equal(new Set(server.requests.map((headers) => headers["idempotency-key"])).size, 1);
  assert.deepEqual([server.requests[4].authorization, server.requests[4]["phub-key-lifetime"]], ["Bearer t5", "600"]);
});

test("does not repeat a failed method", async (t) => {
  const server = await scripted(t, reset, failure(500, "exit"), reply(200, "5"));
  await assert.rejects(connect(server.url).a("b").c(), { status: 500 });
});

test("reports an unknown outcome if a rejection follows an attempt that may have run", async (t) => {
  const server = await scripted(t, reset, failure(401, "unauthorized"));
  await assert.rejects(connect(server.url).a("b").c({}, { key: "k" }), { code: "unknown_outcome", key: "k" });
  await assert.rejects(connect(server.url).a("b").c(), { code: "unauthorized" });
  assert.deepEqual(server.requests.map((headers) => headers["phub-key-lifetime"]), ["86400", "86400", "600"]);
});

test("stops after half the key's lifetime by the wall clock", async (t) => {
  let now = Date.now();
  t.mock.method(Date, "now", () => now);
  for (const [status, code] of [[504, "unknown_outcome"], [503, "timeout"]]) {
    const server = await scripted(t, (response) => {
      now += 150_000;
      failure(status, "timeout")(response);
    });
    await assert.rejects(connect(server.url).a("b").c(), { code });
    assert.equal(server.requests.length, 2);
  }
});

test("leaves a silent gateway for the next", async (t) => {
  t.mock.method(Math, "random", () => 0);
  const silent = await scripted(t, () => {});
  assert.equal(await connect([silent.url, url], { token, attemptTimeout: 500 }).probe("a").echo({ value: 1 }), 1);
});

test("leaves a gateway that answers no ping, but waits for a slow method", async (t) => {
  t.mock.method(Math, "random", () => 0);
  const stalled = await scripted(t, () => {}), other = await scripted(t, reply(200, "2"));
  let slowCall; // is answered after two pings
  const finish = (response) => [response, slowCall].forEach(reply(200, "1"));
  const slow = await scripted(t, (response) => (slowCall = response), reply(200), finish);
  const call = (first) => connect([first.url, other.url], { attemptTimeout: 300_000 }).a("b").c();
  assert.deepEqual(await Promise.all([call(stalled), call(slow)]), [2, 1]);
});

test("leaves a stream whose heartbeat has stopped", async (t) => {
  const event = (view) => (response) =>
    response.writeHead(200, { "Phub-Heartbeat": 2000 }).write(`data: {"actor":"a/b","view":${view}}\n\n`);
  const server = await scripted(t, event(1), event(2)), views = [];
  const real = await fetch(`${url}/_watch?actor=probe/quiet&heartbeat=fast&token=${token}`);
  const began = Date.now(), stop = connect(server.url).a("b").watch((view) => views.push(view));
  await until(() => views.length === 2);
  stop();
  assert.ok(Date.now() - began < 35_000, "the limit for a gateway with the slow heartbeat");
  let text = "";
  for await (const chunk of real.body) if ((text += Buffer.from(chunk)).endsWith(":\n\n:\n\n")) break;
  assert.ok(Date.now() - began < 30_000 && real.headers.has("Phub-Heartbeat"), "two slow heartbeats");
});

test("keeps its timeout and its signal while it waits for a token", async () => {
  const stuck = (options) => connect(url, { token: () => new Promise(() => {}), ...options }).probe("a");
  const failure = { code: "unreachable", message: /token/ };
  await assert.rejects(stuck().who({}, { timeout: 200 }), failure);
  await assert.rejects(stuck().view({ signal: AbortSignal.timeout(200) }), failure);
  let stop;
  const error = await new Promise((resolve) => (stop = stuck({ timeout: 20 }).watch(assert.fail, resolve)));
  stop();
  assert.match(error.message, failure.message);
});

test("passes integers beyond 2^53 as BigInt, and never takes a rounded Number for an integer", async (t) => {
  const client = connect(url, { token }), big = 1234567890123456789n;
  const value = [big, -(2n ** 63n), 2n ** 53n, 2 ** 53 - 1, 1e20, 0.1234567890123456, `\\"${big}\\`, { [big]: big }];
  assert.deepEqual(await client.probe("a").echo({ value }), value);
  assert.equal((await client.probe(big).who()).name, String(big));
  await assert.rejects(client.wallet("ann").deposit({ amount: Number(big) }), { status: 400 });
  await assert.rejects(client.wallet("ann").transfer({ to: "b", amount: big }), { details: { missing: big } });
  const server = await scripted(t, reply(200, [big, big + 1n].map((n) => `data: {"actor":"a/b","view":${n}}\n\n`).join("")));
  const views = [], stop = connect(server.url).a("b").watch((view) => views.push(view));
  await until(() => views.length >= 2);
  stop();
  assert.deepEqual(views, [big, big + 1n]);
});

test("watches more actors than a stream carries, and drops only those that are refused", async () => {
  const client = connect(url, { token }), views = new Map(), errors = [];
  for (const name of ["bob", "eve"]) client.wallet(name).watch(assert.fail, (error) => errors.push(error.status));
  for (let i = 0; i < 150; i++) client.probe(`p${i}`).watch((view) => views.set(i, view));
  await until(() => views.size === 150);
  await client.probe("p3").set({ to: 3 });
  await until(() => views.get(3)?.n === 3);
  assert.deepEqual(errors, [403, 403]);
  client.close();
});

test("reconnects a stream, and skips repeated and incomplete events", async (t) => {
  const event = (view) => `:\n\ndata: {"actor":"a/b","view":${view}}\n\n`;
  const server = await scripted(t, reply(200, `${event(1)}data: {"ac`), reply(502), reply(200, event(1) + event(2)));
  const views = [];
  const stop = connect(server.url).a("b").watch((view) => views.push(view));
  await until(() => views.length === 2);
  stop();
  assert.deepEqual(views, [1, 2]);
});

test("asks a stream for events only if a watch takes them, and reports a gap after the next view", async (t) => {
  const lines = (...messages) => messages.map((message) => `data: ${JSON.stringify({ actor: "a/b", ...message })}\n\n`).join("");
  const keepOpen = (text) => (response) => response.writeHead(200).write(text);
  const server = await scripted(t, keepOpen(lines({ view: 1 })),
    reply(200, lines({ view: 1 }, { event: "e", data: 5 }, { missed: true }, { unknown: true })), keepOpen(lines({ view: 2 })));
  const client = connect(server.url), views = [], seen = [];
  client.a("b").watch((view) => views.push(view));
  await until(() => views.length === 1);
  client.a("b").watch((view) => seen.push(view), null, { onEvent: (...event) => seen.push(event), onMissed: () => seen.push("missed") });
  await until(() => seen.length === 5);
  client.close();
  assert.deepEqual([views, seen], [[1, 2], [1, ["e", 5], "missed", 2, "missed"]]);
  assert.deepEqual(server.requests.map((request) => request.url.endsWith("&events=1")), [false, true, true]);
});

const jwt = (claims) => `e30.${Buffer.from(JSON.stringify(claims)).toString("base64url")}.c2ln`;

test("repeats a call with a renewed token, but never as another user", async (t) => {
  for (const other of [jwt({ sub: "bob" }), jwt({ sub: "ann", iss: "other" }), "a secret", undefined]) {
    const server = await scripted(t, reset), tokens = [jwt({ sub: "ann" }), jwt({ exp: 1, sub: "ann" }), other];
    await assert.rejects(connect(server.url, { token: () => tokens.shift() }).a("b").c(), { code: "unknown_outcome" });
    assert.equal(server.requests.length, 2);
  }
});

test("shows no view of the previous user while the token waits for I/O", async (t) => {
  const streams = [], show = (response, view) => response.write(`data: ${JSON.stringify({ actor: "a/b", view })}\n\n`);
  const server = await scripted(t, (response) => show(response.writeHead(200), streams.push(response)));
  let token = jwt({ sub: "ann" });
  const client = connect(server.url, { token: () => sleep(20, token) }), seen = [];
  t.after(() => client.close());
  client.a("b").watch((view) => seen.push(view));
  await until(() => seen.length > 0);
  token = jwt({ sub: "bob" });
  show(streams[0], "secret");
  await until(() => seen.length > 1);
  assert.deepEqual(seen, [1, 2]);
});

test("waits for a response that keeps arriving", async (t) => {
  const server = await scripted(t, async (response) => {
    for (let i = 0; i < 25; i++) await sleep(100, response.write(" "));
    response.end("5");
  });
  assert.equal(await connect(server.url, { attemptTimeout: 2000, timeout: 30_000 }).a("b").c(), 5);
});

test("is idle, not offline, while nobody is signed in", async (t) => {
  const server = await scripted(t, failure(401, "unauthorized")), states = [], errors = [];
  const client = connect(server.url, { token: () => undefined, onState: (state) => states.push(state) });
  t.after(() => client.close());
  client.a("b").watch(() => {}, (error) => errors.push(error));
  await until(() => errors.length === 3);
  assert.deepEqual(states, ["connecting", "idle"]);
});

test("says once that a failed watch works again, also if its view is the same", async (t) => {
  const event = (content) => `data: {"actor":"a/b",${content}}\n\n`, view = event('"view":1');
  const broken = event('"error":{"code":"view_failed","message":"no"}');
  const open = (response) => response.writeHead(200).write(view + broken + view + event('"view":2'));
  const server = await scripted(t, reply(200, view), reply(502), open), seen = [];
  const client = connect(server.url, { timeout: 1 });
  t.after(() => client.close());
  client.a("b").watch((n) => seen.push(n), (error) => seen.push(error.status), { onRecovered: () => seen.push("recovered") });
  await until(() => seen.includes(2));
  assert.deepEqual(seen, [1, 502, 1, "recovered", 500, 1, "recovered", 2]);
});

test("reports its state, and a watch that keeps failing", async (t) => {
  const open = (response) => response.writeHead(200).write('data: {"actor":"a/b","view":1}\n\n');
  const server = await scripted(t, reply(502), reply(502), reply(502), open), states = [], seen = [];
  const client = connect(server.url, { timeout: 1, onState: (state) => states.push(state) });
  client.a("b").watch((view) => seen.push(view) && client.close(), (error) => seen.push(error.code));
  await until(() => states.includes("idle"));
  assert.deepEqual([states, seen], [["connecting", "offline", "online", "idle"], ["proxy_error", 1]]);
});
