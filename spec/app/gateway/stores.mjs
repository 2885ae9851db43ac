// node --expose-gc stores.mjs URL SEED: the JavaScript client's stores and changes of claims, against spec/app/support/notes.lua.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { connect } from "../../../lua/phub/app/gateway/client/client.js";

const [url, seed] = process.argv.slice(2), secret = process.env.PHUB_GATEWAY_SECRET;
const backend = connect(url, { token: secret });
let names = 0;

async function until(condition) {
  for (const deadline = Date.now() + 25_000; !condition(); await sleep(5)) assert.ok(Date.now() < deadline, `${condition}`);
}

function jwt(claims) {
  const parts = [{ alg: "HS256" }, { exp: Math.floor(Date.now() / 1000) + 3600, ...claims }];
  const text = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${text}.${createHmac("sha256", secret).update(text).digest("base64url")}`;
}

function record(store) {
  const seen = [], stop = store.subscribe(({ status, value, error }) => {
    const isKept = status !== "ready" && value !== undefined;
    seen.push(isKept ? `${status} with a value` : (value ?? error?.status ?? status));
  });
  return [seen, stop];
}

for (const transport of ["http", "socket"]) {
  const check = (title, run) => test(`${transport}: ${title}`, async (t) => {
    const claims = { sub: "ann", org: "north" }, name = `a/b é?${++names}`, states = [];
    const client = connect(url, { transport, token: async () => jwt(claims), onState: (state) => states.push(state) });
    t.after(() => client.close());
    await backend.notes(name).add({ value: 1 });
    await run({ client, claims, states, notes: client.notes(name), admin: backend.notes(name) });
  });

  check("follows rows through a removal and an invitation", async ({ notes, admin }) => {
    const [seen] = record(notes.page.live({ last: 2 })), ban = (is_banned) => () => admin.ban({ user: "ann", is_banned });
    for (const [i, step] of [() => {}, () => admin.add({ value: 2 }), ban(true), ban(false)].entries()) {
      await step();
      await until(() => seen.length === i + 2);
    }
    assert.deepEqual(seen, ["loading", [1], [1, 2], 403, [1, 2]]);
  });

  check("shows every answered call after a refresh, also if refreshes overlap", async ({ notes }) => {
    const store = notes.page.live({ last: 100 });
    record(store);
    await Promise.all([100, 200, 300].map(async (first) => {
      for (let value = first; value < first + 5; value++) {
        await notes.add({ value });
        assert.ok((await store.refresh()).value.includes(value));
      }
    }));
    assert.equal(store.getSnapshot(), await store.refresh());
  });

  check("passes arguments as a call does, and fails only the stores with wrong ones", async ({ notes }) => {
    const strings = ["123", " true", "null", '"x"', "[draft]", "-", "a b+&=%é", ""].map((text) => ({ value: text, text }));
    const others = [new Date(0), 2n ** 62n, 2 ** 60, false, { b: [1], a: null }].map((value) => ({ value }));
    const wrong = [{ text: 1, other: 1 }, { text: "\ud800" }, { value: [null] }, { text: "x".repeat(2_000_000) }];
    const outcome = (store) => store.refresh().then(({ value, error }) => value ?? error.reason ?? error.status);
    await Promise.all([
      ...[...strings, ...others].map(async (args) => assert.deepEqual(await outcome(notes.echo.live(args)), await notes.echo(args))),
      ...wrong.map(async (args) => assert.equal(await outcome(notes.echo.live(args)), 400)),
    ]);
    assert.deepEqual([await outcome(notes.add.live()), await outcome(notes.page.live({ last: 0 }))], [404, "too_few"]);
    assert.equal(notes.echo.live({ value: { a: 1, b: 2 }, text: null }), notes.echo.live({ value: { b: 2, a: 1 } }));
    for (const args of [5, "a", [1], () => {}]) assert.throws(() => notes.echo.live(args), TypeError);
  });

  check("serves the other stores while one gets 503, and then that one", async ({ notes }) => {
    const all = Array.from({ length: 65 }, (_, value) => record(notes.echo.live({ value })));
    await until(() => all.filter(([seen]) => seen.length > 1).length === 64);
    const [waiting] = all.find(([seen]) => seen.length === 1), [, stop] = all.find(([seen]) => seen.length > 1);
    stop();
    await until(() => waiting[1]?.value >= 0);
  });

  check("keeps its watch through a remount, and opens none for a server's render", async ({ notes, states }) => {
    const { subscribe, getSnapshot } = notes.view.live();
    subscribe(() => {})();
    await sleep(0);
    assert.deepEqual(states, []);
    const [first, stopFirst] = record({ subscribe });
    await until(() => first.length === 2);
    stopFirst();
    const [second, stopSecond] = record({ subscribe });
    await sleep(0);
    stopSecond();
    await sleep(0);
    assert.deepEqual([second, getSnapshot()], [[first[1]], { status: "loading" }]);
  });

  check("frees a store that is unused, and no other", async ({ notes }) => {
    const weak = [1, 2].map((last) => new WeakRef(notes.page.live({ last }))), { subscribe } = notes.view.live();
    weak[1].deref().subscribe(() => {});
    await weak[0].deref().refresh();
    await until(() => gc() || !weak[0].deref());
    assert.ok(weak[1].deref() && notes.view.live().subscribe === subscribe);
  });

  check("resets for another user, and gives a refresh no result of the previous one", async ({ notes, claims }) => {
    const [who] = record(notes.who.live()), [page] = record(notes.page.live({ last: 1 }));
    await until(() => who.length === 2 && page.length === 2);
    const refreshed = notes.who.live().refresh();
    claims.sub = "bob";
    assert.equal((await refreshed).value, "bob");
    await until(() => page.length === 4);
    assert.deepEqual([who, page], [["loading", "ann", "loading", "bob"], ["loading", [1], "loading", [1]]]);
  });

  check("follows other claims, also in a store that was refused", async ({ client, notes, claims }) => {
    const [[view], [north], [south]] = [notes, client.org("north"), client.org("south")].map((ref) => record(ref.view.live()));
    await until(() => view.length + north.length + south.length === 6);
    claims.org = "south";
    await until(() => view.length + north.length + south.length === 12);
    assert.deepEqual([view[2], view[3].org], ["loading with a value", "south"]);
    assert.deepEqual([north, south], [["loading", "ready", "loading with a value", 403], ["loading", 403, "loading", "ready"]]);
  });

  check(`ends with what requests get, after random steps of seed ${seed}`, async ({ client, notes, admin, claims }) => {
    let draws = 0;
    const pick = (list) => list[createHmac("sha256", seed).update(`${draws++}`).digest()[0] % list.length];
    const sources = [[notes.view], [notes.who], [notes.page, { last: 2 }], [client.org("north").view], [client.org("south").view]];
    const stores = sources.map(([read, args]) => read.live(args)), stops = [], pending = [];
    const steps = [
      () => stops.push(pick(stores).subscribe(() => {})),
      () => pick(stops)?.(),
      () => pending.push(pick(stores).refresh()),
      () => pending.push(admin.add({ value: draws })),
      () => pending.push(admin.ban({ user: "ann", is_banned: pick([true, false]) })),
      () => (claims.org = pick(["north", "south"])),
      () => (claims.sub = pick(["ann", "ann", "bob"])),
      () => sleep(pick([0, 5, 50])),
    ];
    for (let round = 0; round < 6; round++) {
      for (let i = 0; i < 40; i++) await pick(steps)();
      for (const store of stores) stops.push(store.subscribe(() => {}));
      for (const { error } of await Promise.all(pending.splice(0))) assert.ok(!error || error.status === 403, error);
      for (const [i, [read, args]] of sources.entries()) {
        const expected = await read(args).catch((error) => error.status), { getSnapshot } = stores[i];
        await until(() => getSnapshot().status !== "loading" && isDeepStrictEqual(getSnapshot().error?.status ?? getSnapshot().value, expected));
      }
      for (const stop of stops.splice(0, pick([0, Infinity]))) stop();
    }
  });

  check("reopens a store that was refused while a claim kept changing", async ({ client, notes, claims }) => {
    const { subscribe, getSnapshot } = client.org("north").view.live(), orgs = ["south", "north"];
    let answers = 0, settled;
    Object.defineProperty(claims, "org", { get: () => settled ?? orgs[answers++] ?? `other ${answers}` });
    for (let i = 0; i < 3; i++) await notes.who();
    subscribe(() => {});
    await until(() => getSnapshot().error?.status === 403);
    settled = "north"; // the last value that counted as a change
    for (let i = 0; i < 2; i++) await notes.who();
    assert.notEqual(getSnapshot().status, "error");
    await until(() => getSnapshot().status === "ready");
  });

  check("works with a claim that differs in every token", async ({ notes, claims }) => {
    Object.defineProperty(claims, "random", { get: Math.random, enumerable: true });
    const [seen] = record(notes.view.live());
    await until(() => seen.length === 2);
    claims.org = "south";
    await notes.add({ value: 2 });
    await until(() => seen.at(-1).org === "south" && seen.at(-1).last === 2);
  });
}
