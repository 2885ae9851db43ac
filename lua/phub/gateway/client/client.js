// The client of phub's gateway, for browsers and Node. MIT licence.
//
//   const client = connect("https://example.com", { token });
//   await client.wallet("ann").deposit({ amount: 5 });
//   const stop = client.wallet("ann").watch((view) => console.log(view));

const STREAM_ACTORS = 100; // the gateway's limit
const URL_BYTES = 6000; // proxies refuse request lines of 8 KB
const KEY_SECONDS = 600;
const MAX_KEY_SECONDS = 86_400; // the gateway's limit
const TIMEOUT_MS = 300_000;
const SILENCE_MS = 5000; // a stream has a heartbeat every 2 s
const LONG_SILENCE_MS = 35_000; // or every 15 s, if the gateway does not confirm the faster one
const PING_MS = 1500; // an attempt that waits this long pings its gateway, which then has as long again to answer
const REPEATED = new Set([0, 408, 429, 502, 503, 504]); // 0: no response

export class PhubError extends Error {
  constructor(status, { code, message, reason, details }, cause) {
    super(message, cause && { cause });
    Object.assign(this, { name: "PhubError", status, code, reason, details });
  }
}

const noResponse = (cause) => new PhubError(0, { code: "unreachable", message: String(cause?.message ?? cause) }, cause);

// JSON.parse rounds integers beyond 2^53, and JSON.stringify refuses a BigInt. Such numbers pass through both as strings
// with a random prefix.
const newPrefix = () => `number${Math.random().toString(36).slice(2)}${Math.random().toString(36).slice(2)}:`;
const isInexact = (value) => Number.isInteger(value) && !Number.isSafeInteger(value);

// An integer that a Number cannot hold becomes a BigInt.
function parse(text) {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  const prefix = newPrefix();
  let isInString = false;
  const marked = text.replace(/\\.|"|-?\d[\d.eE+-]*/g, (token) => {
    if (token === '"') isInString = !isInString;
    return !isInString && /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${prefix}${token}"` : token;
  });
  return JSON.parse(marked, (_, value) =>
    typeof value === "string" && value.startsWith(prefix) ? BigInt(value.slice(prefix.length)) : value);
}

// A Number beyond 2^53 may have been rounded. It is written as a float, which the gateway does not take for an integer.
const textOf = (value) => (isInexact(value) ? value.toExponential() : String(value));

function stringify(whole) {
  let prefix;
  const text = JSON.stringify(whole, (_, value) =>
    typeof value === "bigint" || isInexact(value) ? (prefix ??= newPrefix()) + textOf(value) : value);
  return prefix ? text.replace(new RegExp(`"${prefix}([^"]*)"`, "g"), "$1") : text;
}

const bodyOf = async (response) => parse(await response.text());

async function errorOf(response) {
  const error = (await bodyOf(response).catch(() => null))?.error;
  const fromProxy = { code: "proxy_error", message: `HTTP status ${response.status}` };
  return new PhubError(response.status, error?.code ? error : fromProxy);
}

const isProxyFailure = (error) => error.code === "proxy_error" && error.status >= 500;
const isTransient = (error) => REPEATED.has(error.status) || isProxyFailure(error);
const mayHaveRun = (error) => error.status === 0 || error.status === 504 || isProxyFailure(error);

// Aborts with `parent`, or after `ms` without a restart.
function watchdog(ms, parent) {
  const controller = new AbortController();
  const abort = () => controller.abort();
  let timer = setTimeout(abort, parent?.aborted ? 0 : ms);
  parent?.addEventListener("abort", abort);
  return {
    signal: controller.signal,
    abort,
    restart(nextMs) {
      clearTimeout(timer);
      timer = setTimeout(abort, nextMs);
    },
    cancel() {
      clearTimeout(timer);
      parent?.removeEventListener("abort", abort);
    },
  };
}

const aborted = (signal) => new Promise((resolve) => signal.addEventListener("abort", resolve));

async function backOff(failures, signal) {
  const timer = watchdog(Math.min(2000, 25 * 2 ** failures) * (0.5 + Math.random() / 2), signal);
  await aborted(timer.signal);
  timer.cancel();
}

async function randomKey() {
  const builtIn = "node:crypto"; // for Node 18; in a variable, so that bundlers ignore it
  const crypto = globalThis.crypto ?? (await import(/* webpackIgnore: true */ /* @vite-ignore */ builtIn)).webcrypto;
  return Array.from(crypto.getRandomValues(new Uint32Array(4)), (word) => word.toString(36)).join("-");
}

// fetch takes the bytes of a header as Latin-1.
const headerText = (text) => String.fromCharCode(...new TextEncoder().encode(text));

// A small request, which all attempts that wait for one gateway share. Even a refused connection counts as an answer,
// because a stopping gateway finishes its requests.
class Ping {
  controller = new AbortController();
  waiters = 0;
  isPending = true;

  constructor(url) {
    const end = () => (this.isPending = false);
    this.answer = fetch(`${url}/_client.js`, { method: "HEAD", signal: this.controller.signal }).then(end, end);
  }

  join() {
    this.waiters++;
    return this.answer;
  }

  leave() {
    if (--this.waiters > 0) return;
    this.isPending = false;
    this.controller.abort();
  }
}

// Sends requests to one of the gateways, and turns to the next when that one fails.
class Transport {
  constructor(urls, options) {
    this.urls = [urls].flat().map((url) => new URL(url, globalThis.location?.href).href.replace(/\/+$/, ""));
    if (!this.urls.length || !this.urls.every((url) => /^https?:/.test(url))) {
      throw new TypeError("connect: a URL that begins with http:// or https:// expected");
    }
    this.options = options;
    this.silences = 0; // attempts that have timed out since the last response
    this.pings = []; // the latest for each gateway
    this.current = Math.floor(Math.random() * this.urls.length);
  }

  // Waits for the function `token` for at most `ms`.
  async bearer(ms, signal) {
    const { token } = this.options;
    if (typeof token !== "function") return token;
    const timer = watchdog(ms, signal);
    const failure = aborted(timer.signal).then(() => Promise.reject(noResponse("the function `token` has not answered")));
    try {
      return await Promise.race([token(), failure]);
    } finally {
      timer.cancel();
    }
  }

  async headers(ms, signal, more) {
    const { user } = this.options;
    const headers = new Headers(more);
    const bearer = await this.bearer(ms, signal);
    if (bearer) headers.set("Authorization", `Bearer ${headerText(bearer)}`);
    if (user != null) headers.set("Phub-User", headerText(user));
    return headers;
  }

  // Tells a stalled gateway from a slow method: calls `onStall` if a ping takes longer than `ms`. Returns a function that
  // stops the checks.
  supervise(index, ms, onStall) {
    if (this.urls.length === 1) return () => {};
    let timer, ping;
    const check = async () => {
      timer = setTimeout(onStall, ms);
      if (!this.pings[index]?.isPending) this.pings[index] = new Ping(this.urls[index]);
      ping = this.pings[index];
      await ping.join();
      if (!ping) return;
      clearTimeout(timer);
      ping = undefined;
      timer = setTimeout(check, PING_MS);
    };
    timer = setTimeout(check, PING_MS);
    return () => {
      clearTimeout(timer);
      ping?.leave();
      ping = undefined;
    };
  }

  // On a slow network every gateway seems stalled, so each round without a response doubles the time that they get.
  patience(ms) {
    return Math.min(ms * 2 ** Math.floor(this.silences / this.urls.length), LONG_SILENCE_MS);
  }

  // One attempt. `read` consumes a successful response. Throws only PhubError.
  async attempt(path, init, ms, read) {
    const index = this.current;
    const timer = watchdog(ms, init.signal);
    const stopChecks = this.supervise(index, this.patience(PING_MS), timer.abort);
    try {
      const response = await fetch(this.urls[index] + path, { ...init, signal: timer.signal }).finally(stopChecks);
      this.silences = 0;
      if (!response.ok) throw await errorOf(response);
      return await read(response, timer);
    } catch (cause) {
      const error = cause instanceof PhubError ? cause : noResponse(cause);
      if (isTransient(error) && !init.signal?.aborted && this.current === index) {
        this.current = (index + 1) % this.urls.length;
        if (timer.signal.aborted) this.silences++;
      }
      throw error;
    } finally {
      timer.cancel();
    }
  }

  // Repeats a request until it has an outcome. A request without a key must change nothing.
  async request(path, options = {}) {
    const { body, key, lifetime = KEY_SECONDS, isReader, signal, timeout = this.options.timeout ?? TIMEOUT_MS } = options;
    const { keyLifetime = lifetime, attemptTimeout = 15_000 } = this.options;
    // By the wall clock, which keeps running while a laptop sleeps: a forgotten key would run the call again.
    const deadline = Date.now() + Math.min(timeout, (Math.min(keyLifetime, MAX_KEY_SECONDS) * 1000) / 2);
    const more = new Headers(body ? { "Content-Type": "application/json" } : {});
    if (key !== undefined) {
      more.set("Idempotency-Key", headerText(key));
      more.set("Phub-Key-Lifetime", keyLifetime);
    }
    let last = noResponse("the request was aborted or has timed out");
    let isInDoubt = false;
    for (let failures = 0; Date.now() < deadline && !signal?.aborted; failures++) {
      let headers;
      try {
        headers = await this.headers(deadline - Date.now(), signal, more);
        const init = { method: body ? "POST" : "GET", headers, body, signal };
        const left = deadline - Date.now();
        if (left <= 0) break;
        return await this.attempt(path, init, Math.min(left, attemptTimeout), bodyOf);
      } catch (error) {
        last = error;
        if (headers) {
          isInDoubt ||= key !== undefined && !isReader && mayHaveRun(error);
          if (!isTransient(error) && (error.status === 422 || error.status === 500)) throw error;
          if (!isTransient(error)) break; // this says nothing about earlier attempts
        } else if (failures === 0) break; // `token` has failed; later, that may be part of the outage
      }
      await backOff(failures, signal);
    }
    if (!isInDoubt) throw last;
    const unknown = { code: "unknown_outcome", message: "the call may or may not have taken effect" };
    throw Object.assign(new PhubError(504, unknown, last), { key });
  }
}

async function* events(response, timer) {
  const reader = response.body.getReader();
  const decoder = new TextDecoder();
  const silence = response.headers.has("Phub-Heartbeat") ? SILENCE_MS : LONG_SILENCE_MS;
  let partial = "";
  timer.restart(silence);
  for (let chunk; !(chunk = await reader.read()).done; ) {
    timer.restart(silence);
    const lines = decoder.decode(chunk.value, { stream: true }).split("\n");
    lines[0] = partial + lines[0];
    partial = lines.pop();
    for (const line of lines) if (line.startsWith("data:")) yield parse(line.slice(5));
  }
}

const parameter = (actor) => `actor=${encodeURIComponent(actor)}`;

function groupsOf(actors) {
  const groups = [];
  let bytes = Infinity;
  for (const actor of actors) {
    const size = parameter(actor).length + 1;
    if (bytes + size > URL_BYTES || groups.at(-1).length === STREAM_ACTORS) {
      groups.push([]);
      bytes = 0;
    }
    groups.at(-1).push(actor);
    bytes += size;
  }
  return groups;
}

// A failing callback must not end a stream that others share.
function notify(callback, value) {
  try {
    callback(value);
  } catch (error) {
    console.error(error);
  }
}

// All watches of a client share streams, because a browser opens only six connections to a host. An actor is never on
// two streams at once, so its views stay in order.
class Watches {
  listeners = new Map(); // sets, by TYPE/NAME

  constructor(transport) {
    this.transport = transport;
  }

  add(actor, onView, onError = console.error) {
    if (typeof onView !== "function") throw new TypeError("watch: a function expected");
    const listener = { onView, onError };
    if (!this.listeners.has(actor)) this.listeners.set(actor, new Set());
    const set = this.listeners.get(actor).add(listener);
    this.reconnect();
    return () => {
      if (set.delete(listener) && set.size === 0) this.remove(actor);
    };
  }

  remove(actor) {
    this.listeners.get(actor)?.clear();
    this.listeners.delete(actor);
    this.reconnect();
  }

  reconnect() {
    this.connection?.abort();
    const { signal } = (this.connection = new AbortController());
    queueMicrotask(() => signal.aborted || groupsOf(this.listeners.keys()).forEach((group) => this.follow(group, signal)));
  }

  deliver({ actor, view, error }) {
    const text = stringify({ view, error });
    for (const listener of this.listeners.get(actor) ?? []) {
      if (listener.last === text) continue;
      listener.last = text;
      if (error) notify(listener.onError, new PhubError(500, error));
      else notify(listener.onView, view);
    }
  }

  // The gateway refuses a stream as a whole. Halving the list finds the actors that are the reason.
  refused(actors, error, signal) {
    if (actors.length > 1 && error.status !== 401) {
      const half = actors.length >> 1;
      return this.probe(actors.slice(0, half), signal).then(() => this.probe(actors.slice(half), signal));
    }
    for (const actor of actors) {
      const listeners = [...(this.listeners.get(actor) ?? [])];
      this.remove(actor);
      for (const { onError } of listeners) notify(onError, error);
    }
  }

  async open(actors, signal, read) {
    if (signal.aborted) return;
    let headers;
    try {
      headers = await this.transport.headers(Math.min(this.transport.options.timeout ?? TIMEOUT_MS, TIMEOUT_MS), signal);
      const path = `/_watch?${actors.map(parameter).join("&")}&heartbeat=fast`;
      await this.transport.attempt(path, { headers, signal }, this.transport.patience(SILENCE_MS), read);
    } catch (error) {
      if (signal.aborted || (headers && isTransient(error))) return;
      const mayRenew = error.status === 401 && typeof this.transport.options.token === "function";
      if (headers && !mayRenew) return this.refused(actors, error, signal);
      for (const actor of actors) this.listeners.get(actor)?.forEach(({ onError }) => notify(onError, error));
    }
  }

  probe(actors, signal) {
    return this.open(actors, signal, (response) => response.body.cancel());
  }

  async follow(actors, signal) {
    for (let failures = 0; !signal.aborted; failures++) {
      const began = Date.now();
      await this.open(actors, signal, async (response, timer) => {
        for await (const event of events(response, timer)) if (!signal.aborted) this.deliver(event);
        throw noResponse("the stream has ended");
      });
      if (Date.now() - began > 2000) failures = 0;
      await backOff(failures, signal);
    }
  }
}

// Gives `members` a property for every other name. `await` and JSON.stringify must not find one.
function withNames(members, make) {
  const isOrdinary = (name) => typeof name !== "string" || name in members || name === "then" || name === "toJSON";
  return new Proxy(members, { get: (_, name) => (isOrdinary(name) ? members[name] : make(name)) });
}

function segment(name) {
  const isName = typeof name === "string" ? !/^\.{0,2}$/.test(name) : typeof name === "bigint" || Number.isSafeInteger(name);
  if (!isName) throw new TypeError(`a name is an integer, or a string other than "", "." and "..": ${name}`);
  return `/${encodeURIComponent(name)}`;
}

function queryOf(args) {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(args ?? {})) {
    if (value != null) query.set(name, typeof value === "object" && !(value instanceof Date) ? stringify(value) : textOf(value));
  }
  return query;
}

// In a URL, the gateway takes a string such as "123" for JSON if the parameter's type is `any`.
const mayBeMisread = (value) => typeof value === "string" && /^\s*([-\d"[{]|true|false|null)/.test(value);

// The query for the arguments in `body`, or null if a URL cannot carry them unchanged.
function readerQueryOf(body) {
  const hasLoneSurrogate = /\\ud[89a-f]/.test(body);
  if (body.length > URL_BYTES || hasLoneSurrogate) return null;
  const args = parse(body), query = String(queryOf(args));
  return query.length > URL_BYTES || Object.values(args).some(mayBeMisread) ? null : query;
}

export function connect(urls = new URL(".", import.meta.url), options = {}) {
  const transport = new Transport(urls, options);
  const watches = new Watches(transport);

  function actor(type, name) {
    const path = segment(type) + segment(name);
    async function call(method, args, { key, read, signal, timeout } = {}) {
      const body = stringify(args ?? {});
      const query = read ? readerQueryOf(body) : null;
      if (query !== null) return transport.request(`${path}${segment(method)}?${query}`, { signal, timeout });
      const lifetime = key == null ? KEY_SECONDS : MAX_KEY_SECONDS; // the application may repeat its own key much later
      key ??= await randomKey();
      return transport.request(path + segment(method), { body, key, lifetime, isReader: read, signal, timeout });
    }
    const view = ({ signal, timeout } = {}) =>
      transport.request(path, { signal, timeout }).catch((error) => (error.code === "no_actor" ? null : Promise.reject(error)));
    const watch = (onView, onError) => watches.add(`${type}/${name}`, onView, onError);
    return withNames({ call, view, watch }, (method) => (args, callOptions) => call(method, args, callOptions));
  }

  async function list(type, name, params, { signal, timeout } = {}) {
    return transport.request(`/_list${segment(type)}${segment(name)}?${queryOf(params)}`, { signal, timeout });
  }

  async function find(type, query, { signal, timeout } = {}) {
    return transport.request(`/_find${segment(type)}`, { body: stringify(query ?? {}), signal, timeout });
  }

  const close = () => [...watches.listeners.keys()].forEach((watched) => watches.remove(watched));
  return withNames({ actor, list, find, close }, (type) => (name) => actor(type, name));
}
