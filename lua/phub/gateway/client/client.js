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
const WINDOW = 32; // a socket's unanswered calls to one actor; each counts against the user's budget
const MAX_UNAVAILABLE = 3; // failures in a row, after which a socket turns to another gateway
const GIVEN_UP = "the request was aborted or has timed out";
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

function unknownOutcome(cause, key) {
  const unknown = { code: "unknown_outcome", message: "the call may or may not have taken effect" };
  return Object.assign(new PhubError(504, unknown, cause), { key });
}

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

  // The deadline is by the wall clock, which keeps running while a laptop sleeps: a forgotten key would run the call again.
  limits({ lifetime = KEY_SECONDS, timeout = this.options.timeout ?? TIMEOUT_MS }) {
    const { keyLifetime = lifetime } = this.options;
    return { keyLifetime, deadline: Date.now() + Math.min(timeout, (Math.min(keyLifetime, MAX_KEY_SECONDS) * 1000) / 2) };
  }

  // Repeats a request until it has an outcome. A request without a key must change nothing.
  async request(path, options = {}) {
    const { body, key, isReader, signal } = options, { attemptTimeout = 15_000 } = this.options;
    const { keyLifetime, deadline } = this.limits(options);
    const more = new Headers(body ? { "Content-Type": "application/json" } : {});
    if (key !== undefined) {
      more.set("Idempotency-Key", headerText(key));
      more.set("Phub-Key-Lifetime", keyLifetime);
    }
    let last = noResponse(GIVEN_UP);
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
    throw isInDoubt ? unknownOutcome(last, key) : last;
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
function notify(callback, ...values) {
  try {
    callback?.(...values);
  } catch (error) {
    console.error(error);
  }
}

// The callbacks of a client's watches. Calls `onChange(actor)` when an actor gains a listener or loses its last one.
class Watches {
  listeners = new Map(); // sets, by TYPE/NAME

  constructor(onChange) {
    this.onChange = onChange;
  }

  of(actor) {
    return this.listeners.get(actor) ?? new Set();
  }

  add(actor, onView, onError, { onEvent, onMissed } = {}) {
    const listener = { onView, onError: onError ?? console.error, onEvent, onMissed };
    if (!onView || Object.values(listener).some((callback) => callback != null && typeof callback !== "function")) {
      throw new TypeError("watch: a function expected");
    }
    const set = this.of(actor).add(listener);
    this.listeners.set(actor, set);
    this.onChange(actor);
    return () => {
      if (set.delete(listener) && set.size === 0) this.remove(actor);
    };
  }

  remove(actor) {
    this.of(actor).clear();
    this.listeners.delete(actor);
    this.onChange(actor);
  }

  needsEvents(actor) {
    return [...this.of(actor)].some(({ onEvent, onMissed }) => onEvent || onMissed);
  }

  // The gap is reported with the next view, when events arrive again. What a listener fetches then has no further gap.
  interrupt(actor) {
    for (const listener of this.of(actor)) listener.hasGap = listener.last !== undefined;
  }

  deliver(message) {
    if ("view" in message || message.error) return this.show(message);
    for (const { last, onEvent, onMissed } of this.of(message.actor)) {
      if (last === undefined) continue; // a watch begins with a view
      if (message.missed) notify(onMissed);
      else if ("event" in message) notify(onEvent, message.event, message.data);
    }
  }

  show({ actor, view, error }) {
    const text = stringify({ view, error }), set = this.of(actor);
    for (const listener of set) {
      const { last, hasGap } = listener;
      Object.assign(listener, { last: text, hasGap: false });
      if (last !== text && error) notify(listener.onError, new PhubError(500, error));
      else if (last !== text) notify(listener.onView, view);
      if (hasGap && set.has(listener)) notify(listener.onMissed);
    }
  }

  report(actor, error) {
    for (const { onError } of [...this.of(actor)]) notify(onError, error);
  }

  end(actor, error) {
    const listeners = [...this.of(actor)];
    this.remove(actor);
    for (const { onError } of listeners) notify(onError, error);
  }
}

// All watches of a client share streams, because a browser opens only six connections to a host. An actor is never on
// two streams at once, so its views stay in order.
class Streams {
  watches = new Watches(() => this.reconnect());

  constructor(transport) {
    this.transport = transport;
  }

  reconnect() {
    this.connection?.abort();
    const { signal } = (this.connection = new AbortController());
    const actors = this.watches.listeners;
    queueMicrotask(() => signal.aborted || groupsOf(actors.keys()).forEach((group) => this.follow(group, signal)));
  }

  // The gateway refuses a stream as a whole. Halving the list finds the actors that are the reason.
  refused(actors, error, signal) {
    if (actors.length > 1 && error.status !== 401) {
      const half = actors.length >> 1;
      return this.probe(actors.slice(0, half), signal).then(() => this.probe(actors.slice(half), signal));
    }
    for (const actor of actors) this.watches.end(actor, error);
  }

  async open(actors, signal, read) {
    if (signal.aborted) return;
    let headers;
    try {
      headers = await this.transport.headers(Math.min(this.transport.options.timeout ?? TIMEOUT_MS, TIMEOUT_MS), signal);
      const needsEvents = actors.some((actor) => this.watches.needsEvents(actor));
      const path = `/_watch?${actors.map(parameter).join("&")}&heartbeat=fast${needsEvents ? "&events=1" : ""}`;
      await this.transport.attempt(path, { headers, signal }, this.transport.patience(SILENCE_MS), read);
    } catch (error) {
      if (signal.aborted || (headers && isTransient(error))) return;
      const mayRenew = error.status === 401 && typeof this.transport.options.token === "function";
      if (headers && !mayRenew) return this.refused(actors, error, signal);
      for (const actor of actors) this.watches.report(actor, error);
    }
  }

  probe(actors, signal) {
    return this.open(actors, signal, (response) => response.body.cancel());
  }

  async follow(actors, signal) {
    for (let failures = 0; !signal.aborted; failures++) {
      const began = Date.now();
      for (const actor of actors) this.watches.interrupt(actor);
      await this.open(actors, signal, async (response, timer) => {
        for await (const event of events(response, timer)) if (!signal.aborted) this.watches.deliver(event);
        throw noResponse("the stream has ended");
      });
      if (Date.now() - began > 2000) failures = 0;
      await backOff(failures, signal);
    }
  }
}

// One WebSocket, from its token to its end. `onMessage` gets the messages that answer no request.
class Link {
  answers = new Map(); // callbacks, by id
  views = new Map(); // of each watched actor: the text of its latest view, or null before the first
  unwatching = new Map(); // by actor: the id of the unwatch that the gateway has not confirmed
  lastId = 0;
  unavailable = 0; // failures in a row
  ready; // the gateway's latest answer to a token

  constructor(transport, parent, onMessage) {
    const { WebSocket = globalThis.WebSocket } = transport.options;
    this.transport = transport;
    this.socket = new WebSocket(`${transport.urls[transport.current].replace(/^http/, "ws")}/_socket`);
    this.timer = watchdog(transport.patience(SILENCE_MS), parent);
    this.ended = aborted(this.timer.signal).then(() => this.release());
    this.socket.onerror = this.socket.onclose = () => this.close();
    this.socket.onmessage = ({ data }) => {
      if (this.timer.signal.aborted) return;
      this.timer.restart(SILENCE_MS);
      try {
        this.receive(data, onMessage);
      } catch (cause) {
        this.close(noResponse(cause));
      }
    };
  }

  get isOpen() {
    return this.ready !== undefined && !this.timer.signal.aborted;
  }

  authenticate(token) {
    const { user } = this.transport.options;
    this.socket.send(stringify({ token: token ?? "", user: user?.toString() }));
  }

  // A token that the function fails to renew expires, and the next link reports that.
  async renew(ms) {
    this.renewal?.cancel();
    const timer = (this.renewal = watchdog(Math.max(Math.min(ms / 2, MAX_KEY_SECONDS * 1000), 1000), this.timer.signal));
    await aborted(timer.signal);
    timer.cancel();
    if (!this.isOpen) return;
    const token = await this.transport.bearer(TIMEOUT_MS, this.timer.signal).catch(() => null);
    if (this.isOpen && token) this.authenticate(token);
    else if (this.isOpen) this.renew(ms / 2);
  }

  receive(text, onMessage) {
    const message = parse(text);
    if (message.ready) {
      this.ready = message;
      this.transport.silences = 0;
      if (message.expires_in && typeof this.transport.options.token === "function") this.renew(message.expires_in * 1000);
    } else if (message.status && !this.ready) {
      return this.close(new PhubError(message.status, message.error));
    }
    const onAnswer = this.answers.get(message.id);
    this.answers.delete(message.id);
    if (onAnswer) onAnswer(message);
    else if (!this.unwatching.has(message.actor)) onMessage(message, text);
  }

  // `members` is the JSON of an object without its braces. Returns the id, or nothing if the gateway would close the socket.
  request(members, onAnswer) {
    const id = ++this.lastId, text = `{"id":${id},${members}}`, limit = this.ready.max_bytes;
    if (text.length * 3 > limit && new TextEncoder().encode(text).length > limit) return;
    this.answers.set(id, onAnswer);
    this.socket.send(text);
    return id;
  }

  watch(actor) {
    this.views.set(actor, null);
    this.socket.send(stringify({ watch: actor }));
  }

  // Messages that are in transit must not be taken for the beginning of a later watch.
  unwatch(actor) {
    this.views.delete(actor);
    const id = this.request(`"unwatch":${stringify(actor)}`, () => {
      if (this.unwatching.get(actor) === id) this.unwatching.delete(actor);
    });
    this.unwatching.set(actor, id);
  }

  close(error = noResponse("the socket has closed")) {
    if (!this.timer.signal.aborted) this.error = error;
    this.timer.abort();
  }

  release() {
    this.timer.cancel();
    this.socket.onopen = null;
    this.socket.close();
    if (this.error) return this.error;
    this.socket.terminate?.(); // the package ws would wait for the silent peer
    this.transport.silences++;
    return noResponse("the gateway is silent");
  }
}

// Carries a client's calls and watches over one link after another. The calls to one actor form a lane, and take effect in
// their order: each names the one before it in `after`, so that a failure stops the rest, and the lane is sent again.
class Socket {
  lanes = new Map(); // by TYPE/NAME
  watches = new Watches((actor) => {
    this.use();
    queueMicrotask(() => this.follow(actor));
  });

  constructor(transport) {
    if (!(transport.options.WebSocket ?? globalThis.WebSocket)) {
      throw new TypeError("connect: there is no global WebSocket; pass the class in the option WebSocket");
    }
    this.transport = transport;
  }

  get isNeeded() {
    return this.lanes.size > 0 || this.watches.listeners.size > 0;
  }

  use() {
    if (!this.isNeeded) return;
    this.isClosing = false;
    if (!this.running) this.run((this.running = new AbortController()).signal);
  }

  // Calls in progress keep the socket until they end.
  close() {
    this.isClosing = true;
    if (this.isNeeded) return;
    this.link?.close();
    this.running?.abort();
    this.running = undefined;
  }

  async run(signal) {
    for (let failures = 0; !signal.aborted; failures++) {
      const began = Date.now();
      await this.connect(signal);
      if (Date.now() - began > 2000) failures = 0;
      if (this.isNeeded) await backOff(failures, signal);
      if (!this.isNeeded && !signal.aborted) this.close();
    }
  }

  // Returns when the link has ended.
  async connect(signal) {
    const { transport } = this, { options, urls } = transport;
    let link;
    try {
      const token = await transport.bearer(Math.min(options.timeout ?? TIMEOUT_MS, TIMEOUT_MS), signal);
      if (signal.aborted) return;
      link = this.link = new Link(transport, signal, (message, text) => this.receive(message, text));
      link.socket.onopen = () => link.authenticate(token);
    } catch (error) {
      if (signal.aborted) return;
      // For a call that has been tried, the failure of `token` may be part of the outage.
      for (const call of this.calls()) if (!call.last) this.fail(call, error);
      for (const actor of [...this.watches.listeners.keys()]) this.watches.report(actor, error);
      return;
    }
    const error = await link.ended, isFinal = !isTransient(error);
    if (signal.aborted) return;
    if (!isFinal) transport.current = (transport.current + 1) % urls.length;
    for (const call of this.calls()) {
      call.isInDoubt ||= call.id !== undefined;
      Object.assign(call, { id: undefined, last: error });
      if (isFinal) this.fail(call, error);
    }
    for (const lane of this.lanes.values()) lane.isBroken = false;
    const mayRenew = error.status === 401 && typeof options.token === "function";
    for (const actor of [...this.watches.listeners.keys()]) {
      this.watches.interrupt(actor);
      if (mayRenew) this.watches.report(actor, error);
      else if (isFinal) this.watches.end(actor, error);
    }
  }

  receive(message, text) {
    const { actor, status } = message, { link, watches } = this;
    if (message.ready) {
      for (const watched of watches.listeners.keys()) this.follow(watched);
      for (const lane of [...this.lanes.values()]) this.send(lane);
    }
    if (!link.views.has(actor)) return;
    if (!status) {
      if ("view" in message || message.error) link.views.set(actor, text);
      return watches.deliver(message);
    }
    link.views.delete(actor);
    if (status !== 503) return watches.end(actor, new PhubError(status, message.error));
    watches.interrupt(actor);
    backOff(Infinity).then(() => this.follow(actor));
  }

  // Makes the link watch the actor if and only if it has listeners, and gives new listeners the latest view.
  follow(actor) {
    const { link, watches } = this;
    if (!link?.isOpen) return;
    const isWanted = watches.listeners.has(actor), latest = link.views.get(actor);
    if (isWanted && latest === undefined) link.watch(actor);
    else if (isWanted && latest) watches.show(parse(latest));
    else if (!isWanted && latest !== undefined) link.unwatch(actor);
  }

  calls() {
    return [...this.lanes.values()].flatMap((lane) => [...lane.calls]);
  }

  call(actor, method, body, options) {
    const { key, signal } = options, { keyLifetime, deadline } = this.transport.limits(options);
    const members = `"call":${stringify(`${actor}/${method}`)},"args":${body},"key_lifetime":${stringify(keyLifetime)}`;
    return new Promise((resolve, reject) => {
      if (signal?.aborted) throw noResponse(GIVEN_UP);
      if (!this.lanes.has(actor)) this.lanes.set(actor, { actor, calls: new Set(), failures: 0 });
      const lane = this.lanes.get(actor), timer = watchdog(deadline - Date.now(), signal);
      const call = { lane, members, key: key?.toString(), deadline, timer, resolve, reject };
      timer.signal.addEventListener("abort", () => {
        this.fail(call);
        this.send(lane);
      });
      lane.calls.add(call);
      this.use();
      this.send(lane);
    });
  }

  // Sends the calls that are not on their way. A broken lane first waits for all of its answers, and then for a pause.
  send(lane) {
    const { link } = this;
    if (!link?.isOpen || lane.isPaused) return;
    if (lane.isBroken) {
      if (lane.calls.size === 0 || [...lane.calls].some((call) => call.id !== undefined)) return;
      Object.assign(lane, { isBroken: false, isPaused: true });
      return void backOff(lane.failures++).then(() => this.send(Object.assign(lane, { isPaused: false })));
    }
    let after, count = 0;
    for (const call of lane.calls) {
      if (call.id === undefined) this.attempt(call, after);
      if (call.id === undefined) continue;
      after = call.id;
      if (++count === WINDOW) break;
    }
  }

  attempt(call, after) {
    const { link } = this;
    if (Date.now() >= call.deadline) return this.fail(call);
    call.key ??= `${link.ready.nonce}-${link.lastId}`;
    const members = `${call.members},"key":${stringify(call.key)}${after ? `,"after":${after}` : ""}`;
    call.id = link.request(members, (answer) => this.answered(call, answer));
    if (call.id === undefined) this.fail(call, new PhubError(413, { code: "too_large", message: "the call is too large" }));
  }

  answered(call, answer) {
    const { link } = this, { lane } = call, error = answer.status && new PhubError(answer.status, answer.error);
    call.id = undefined;
    if (error && isTransient(error)) {
      if (!lane.isBroken && error.code !== "busy") link.unavailable++;
      if (link.unavailable >= MAX_UNAVAILABLE && this.transport.urls.length > 1) link.close(error);
      call.isInDoubt ||= mayHaveRun(error);
      call.last = error;
      lane.isBroken = true;
    } else {
      link.unavailable = lane.failures = 0;
      if (!error) this.settle(call, call.resolve, answer.result);
      else if (error.status === 422 || error.status === 500) this.settle(call, call.reject, error);
      else this.fail(call, error); // this says nothing about earlier attempts
    }
    this.send(lane);
  }

  fail(call, error = call.last ?? noResponse(GIVEN_UP)) {
    this.settle(call, call.reject, call.isInDoubt || call.id !== undefined ? unknownOutcome(error, call.key) : error);
  }

  settle(call, how, outcome) {
    const { lane } = call;
    if (!lane.calls.delete(call)) return;
    if (lane.calls.size === 0) this.lanes.delete(lane.actor);
    call.timer.cancel();
    how(outcome);
    if (this.isClosing) this.close();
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
  if (!["http", "socket"].includes(options.transport ?? "http")) throw new TypeError('connect: transport is "http" or "socket"');
  const socket = options.transport === "socket" ? new Socket(transport) : undefined;
  const { watches } = socket ?? new Streams(transport);

  function actor(type, name) {
    const path = segment(type) + segment(name), id = `${type}/${name}`;
    async function call(method, args, { key, read, signal, timeout } = {}) {
      const body = stringify(args ?? {});
      const query = read ? readerQueryOf(body) : null;
      if (query !== null) return transport.request(`${path}${segment(method)}?${query}`, { signal, timeout });
      const lifetime = key == null ? KEY_SECONDS : MAX_KEY_SECONDS; // the application may repeat its own key much later
      const target = path + segment(method);
      // A socket would take a slash for a part of the actor's name.
      if (socket && !read && !`${type}${method}`.includes("/")) return socket.call(id, method, body, { key, lifetime, signal, timeout });
      key ??= await randomKey();
      return transport.request(target, { body, key, lifetime, isReader: read, signal, timeout });
    }
    const view = ({ signal, timeout } = {}) =>
      transport.request(path, { signal, timeout }).catch((error) => (error.code === "no_actor" ? null : Promise.reject(error)));
    const watch = (onView, onError, handlers) => watches.add(id, onView, onError, handlers);
    return withNames({ call, view, watch }, (method) => (args, callOptions) => call(method, args, callOptions));
  }

  async function list(type, name, params, { signal, timeout } = {}) {
    return transport.request(`/_list${segment(type)}${segment(name)}?${queryOf(params)}`, { signal, timeout });
  }

  async function find(type, query, { signal, timeout } = {}) {
    return transport.request(`/_find${segment(type)}`, { body: stringify(query ?? {}), signal, timeout });
  }

  function close() {
    for (const watched of [...watches.listeners.keys()]) watches.remove(watched);
    socket?.close();
  }

  return withNames({ actor, list, find, close }, (type) => (name) => actor(type, name));
}
