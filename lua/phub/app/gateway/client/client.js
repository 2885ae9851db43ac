// The client of phub's gateway, for browsers and Node. MIT licence.
//
//   const client = connect("https://example.com", { token });
//   await client.wallet("ann").deposit({ amount: 5 });
//   const stop = client.wallet("ann").watch((view) => console.log(view));
//   const store = client.wallet("ann").history.live({ last: 20 });

const STREAM_ACTORS = 100; // the gateway's limit
const TARGET_BYTES = 1024; // its limit for a watched reader's path and query
const HOST_CONNECTIONS = 6; // a browser's limit without HTTP/2
const URL_BYTES = 6000; // proxies refuse request lines of 8 KB
const MIN_URL_BYTES = 500; // for a proxy that refuses shorter ones
const KEY_SECONDS = 600;
const MAX_KEY_SECONDS = 86_400; // the gateway's limit
const TIMEOUT_MS = 300_000;
const LATE_MS = 3000; // a gateway is silent when its heartbeat is this late
const SILENCE_MS = 2000 + LATE_MS; // unless the gateway names another heartbeat
const LONG_SILENCE_MS = 35_000; // for a stream whose gateway names none
const CATCH_UP_MS = 250; // for the input that has arrived while the page was paused
const REPORT_MS = 30_000; // a watch that has failed for this long reports that
const REFUSED_MS = 30_000; // a store whose watch was refused asks again after this time
const MAX_PROBES = 4; // requests for refused watches in one round
const VOLATILE_CHANGES = 3; // a claim that differs in so many successive answers of `token` is taken for a nonce
const LARGE_BYTES = 16_384; // sending such a body may take longer than an attempt
const AT_HAND_MS = 1; // a function `token` that takes longer is asked once for all the views that wait
const POLL_FACTOR = 100; // and is not asked at heartbeats during so many times as long as it takes
const MAX_CHECK_MS = 10_000; // the limit of that pause, and of a view's wait
const NO_UPGRADE = "the WebSocket has not opened: the gateway is unreachable, or a proxy does not pass Upgrade";
const PING_MS = 1500; // an attempt that waits this long pings its gateway, which then has as long again to answer
const WINDOW = 32; // a socket's unanswered calls to one actor; each counts against the user's budget
const MAX_UNAVAILABLE = 3; // failures in a row, after which a socket turns to another gateway
const GIVEN_UP = "the request was aborted or has timed out";
const REPEATED = new Set([0, 408, 429, 502, 503, 504]); // 0: no response
const FAILURE_CODES = new Set(["exit", "abandoned", "not_serialisable", "too_large", "view_failed", "list_failed"]); // with 500
const WATCH_STATUSES = { refused: 422, forbidden: 403 }; // of the errors after which a watch goes on; otherwise 500
const CLOCK_MS = 86400000; // a claim so near to the clock is a time
const RENEWED_CLAIMS = ["exp", "iat", "nbf", "jti", "nonce", "at_hash", "c_hash", "uti", "aio", "rh"]; // the last three are Microsoft's

export class PhubError extends Error {
  constructor(status, { code, message, reason, details }, cause) {
    super(message, cause && { cause });
    Object.assign(this, { name: "PhubError", status, code, reason, details });
  }
}

const noResponse = (cause) => new PhubError(0, { code: "unreachable", message: String(cause?.message ?? cause) }, cause);
const userChanged = () => new PhubError(409, { code: "user_changed", message: "the user has changed" });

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
function textOf(value) {
  refuseIfNotFinite(value);
  return isInexact(value) ? value.toExponential() : String(value);
}

// JSON.stringify would write null, which the gateway takes for an absent argument.
function refuseIfNotFinite(value) {
  if (typeof value === "number" && !Number.isFinite(value)) throw new TypeError(`${value} cannot be sent: JSON has only finite numbers`);
}

function stringify(whole) {
  let prefix;
  const text = JSON.stringify(whole, function (key, value) {
    refuseIfNotFinite(value);
    if (value === null && this[key] instanceof Date) throw new TypeError("an invalid Date cannot be sent");
    return typeof value === "bigint" || isInexact(value) ? (prefix ??= newPrefix()) + textOf(value) : value;
  });
  return prefix ? text.replace(new RegExp(`"${prefix}([^"]*)"`, "g"), "$1") : text;
}

// JSON would drop a missing value, and with it a condition. Gateways of 0.10.0 drop a null too.
function refuseMissing(conditions, path) {
  for (const [key, value] of Object.entries(conditions)) {
    if (value === undefined || value === null || typeof value === "function") {
      throw new TypeError(`${path}.${key} has no value; to go without that condition, leave it out`);
    }
    if (typeof value === "object") refuseMissing(value, `${path}.${key}`);
  }
}

// A copy of a JSON value whose text does not depend on the order of its keys.
function sorted(value) {
  if (value === null || typeof value !== "object") return value;
  if (Array.isArray(value)) return value.map(sorted);
  return Object.fromEntries(Object.keys(value).sort().map((key) => [key, sorted(value[key])]));
}

async function* chunksOf(response, onProgress) {
  const reader = response.body?.getReader?.(), decoder = new TextDecoder();
  if (!reader) return yield await response.text(); // React Native has no streams
  for (let chunk; !(chunk = await reader.read()).done; ) {
    onProgress?.();
    yield decoder.decode(chunk.value, { stream: true });
  }
}

async function bodyOf(response, onProgress) {
  let text = "";
  for await (const chunk of chunksOf(response, onProgress)) text += chunk;
  return parse(text);
}

// A proxy may report its own failure as JSON, after it has passed the request on. Gateways send no 5xx but these.
function isFromGateway(status, { code, message }) {
  if (typeof code !== "string" || !/^[a-z_]+$/.test(code)) return false;
  if (status === 500) return FAILURE_CODES.has(code);
  if (status === 503) return code === "busy" || /(did not run|cannot be read at the moment)$/.test(message);
  return status < 500 || status === 504;
}

async function errorOf(response) {
  const { status } = response, error = (await bodyOf(response).catch(() => null))?.error ?? {};
  return new PhubError(status, isFromGateway(status, error) ? error : { code: "proxy_error", message: `HTTP status ${status}` });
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
    // After a pause of the page, as for a dialog, an overdue timer may run before the input that has arrived meanwhile.
    expectInput(withinMs) {
      clearTimeout(timer);
      timer = setTimeout(() => (timer = setTimeout(abort, CATCH_UP_MS)), withinMs - CATCH_UP_MS);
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

// Pages on plain http have no crypto.randomUUID.
function randomKey() {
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

const BACKEND = "backend", NOBODY = "nobody";

// The user is the issuer and the subject of a JWT. Any other token is a backend's secret, which may be rotated.
function identityOf(token) {
  if (!token) return { user: NOBODY, claims: {} };
  try {
    const bytes = atob(token.split(".")[1].replace(/-/g, "+").replace(/_/g, "/"));
    const claims = sorted(parse(new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)))));
    for (const name of RENEWED_CLAIMS) delete claims[name];
    return { user: stringify([claims.iss, claims.sub]), claims };
  } catch {
    return { user: BACKEND, claims: {} };
  }
}

// True for about the current time, in seconds or ms. Such a claim never settles, though successive tokens may share it.
function isTime(value) {
  return typeof value === "number" && [value, value * 1000].some((ms) => Math.abs(ms - Date.now()) < CLOCK_MS);
}

// Finds the changes of claims that open watches must follow. A claim that differs in every token would reopen them for
// ever, so it counts only when it has settled.
class Claims {
  byName = new Map();

  // Returns true for such a change.
  note(claims) {
    if (claims === this.settled) return false;
    this.settled = claims === this.latest ? claims : undefined;
    this.latest = claims;
    for (const name of Object.keys(claims)) if (!this.byName.has(name)) this.byName.set(name, { changes: 0 });
    let hasChanged = false;
    for (const [name, claim] of this.byName) {
      const text = stringify(claims[name]);
      if (text !== claim.latest) claim.changes++;
      else if (!isTime(claims[name])) claim.changes = 0;
      claim.latest = text;
      const isVolatile = claim.changes >= VOLATILE_CHANGES;
      if (isVolatile) claim.followed = null; // watches that open meanwhile may have any of its values
      if (isVolatile || text === claim.followed) continue;
      claim.followed = text;
      hasChanged = true;
    }
    return hasChanged;
  }
}

function awaitToken(answer, ms, signal) {
  const timer = watchdog(ms, signal);
  const failure = aborted(timer.signal).then(() => Promise.reject(noResponse("the function `token` has not answered")));
  return Promise.race([answer, failure]).finally(timer.cancel);
}

// Gets the tokens, and calls `onChange` when their user changes, or `onClaims` when only other claims do.
class Login {
  user; // of the latest token
  latest; // what `ask` has returned for that token
  claims = new Claims();
  changes = 0; // of the user or the claims
  questions = 0;
  answered = 0; // the latest question that has an answer
  nextPoll = 0;
  lastCheckMs = 0;
  onChange = () => {};
  onClaims = () => {};

  constructor(options) {
    this.options = options;
  }

  // Returns `{ token, name, user, claims }`, or a promise of it if the function `token` returns one.
  ask() {
    const { token, user: name } = this.options, question = ++this.questions;
    const answer = typeof token === "function" ? token() : token;
    const note = (text) => this.note(question, text, name);
    return answer?.then ? Promise.resolve(answer).then(note) : note(answer);
  }

  note(question, token, name) {
    if (!this.parsed || this.parsed.token !== token) this.parsed = { token, ...identityOf(token) };
    const user = name == null ? this.parsed.user : `named ${name}`, before = this.user;
    const login = { token, name, user, claims: this.parsed.claims };
    if (question <= this.answered) return login;
    Object.assign(this, { answered: question, user, latest: login });
    const hasOtherClaims = this.claims.note(login.claims);
    if (before === undefined) return login;
    if (user !== before || hasOtherClaims) this.changes++;
    if (user !== before) this.onChange();
    else if (hasOtherClaims) this.onClaims();
    return login;
  }

  // Waits for at most `ms`.
  async get(ms, signal) {
    const answer = this.ask();
    return answer.then ? awaitToken(answer, ms, signal) : answer;
  }

  // Looks for a change of user, and returns a promise if `token` does. A failure of `token` is left to the next call or
  // connection, which reports it.
  check() {
    if (this.user === BACKEND) return;
    const began = performance.now();
    let answer;
    try {
      answer = this.ask();
    } catch {
      return;
    }
    if (!answer.then) return;
    this.nextPoll = began + MAX_CHECK_MS;
    const finish = () => {
      const ms = performance.now() - began;
      const usualMs = Math.min(ms, this.lastCheckMs); // a single slow answer is a renewal
      this.nextPoll = usualMs < AT_HAND_MS ? 0 : began + Math.min(usualMs * POLL_FACTOR, MAX_CHECK_MS);
      this.lastCheckMs = ms;
    };
    return answer.then(finish, finish);
  }

  // A check for which nothing waits.
  poll() {
    if (performance.now() >= this.nextPoll) this.check();
  }
}

// Handles the input of a connection in order. A view or an event waits until `token`, asked after its arrival, has named the
// user. Another user aborts `signal`, and so must `onFailure`.
class Inbox {
  items = [];

  constructor(login, signal, onFailure) {
    Object.assign(this, { login, signal, onFailure });
  }

  push(handle, isPrivate) {
    if (this.items.push({ handle, isPrivate }) === 1) this.drained = this.drain();
  }

  // A reply keeps its place if `token` answers at once. Otherwise it overtakes the views that wait.
  pushReply(handle) {
    if (this.items.length === 0) return this.push(handle);
    let isHandled = false;
    const handleOnce = () => {
      if (isHandled || this.signal.aborted) return;
      isHandled = true;
      try {
        handle();
      } catch (cause) {
        this.onFailure(cause);
      }
    };
    this.push(handleOnce);
    setTimeout(handleOnce, AT_HAND_MS);
  }

  async drain() {
    const { items, login, signal } = this;
    for (let checked = 0; items.length > 0 && !signal.aborted; items.shift(), checked--) {
      const { handle, isPrivate } = items[0], count = items.length, began = performance.now();
      try {
        const check = isPrivate && checked <= 0 && login.check();
        if (check) await awaitToken(check, MAX_CHECK_MS, signal);
        if (check && performance.now() - began >= AT_HAND_MS) checked = count;
        if (!signal.aborted) handle();
      } catch (cause) {
        this.onFailure(cause);
      }
    }
  }
}

function headersOf({ token, name }, more) {
  const headers = new Headers(more);
  if (token) headers.set("Authorization", `Bearer ${headerText(token)}`);
  if (name != null) headers.set("Phub-User", headerText(name));
  return headers;
}

// Reports the state of the connection. While the client holds a socket or streams, these decide it, and otherwise requests do.
class Status {
  state = "idle";
  failures = 0; // in a row
  isHeld = false;

  constructor(onState, gateways, login) {
    Object.assign(this, { onState, gateways, login });
  }

  enter(state, error) {
    if (state === this.state) return;
    this.state = state;
    if (this.onState) queueMicrotask(() => notify(this.onState, state, error));
    else if (state === "offline" && this.isHeld) console.warn(`phub: the client is offline: ${error?.message}`);
  }

  hold(isHeld) {
    if (isHeld === this.isHeld) return;
    Object.assign(this, { isHeld, failures: 0 });
    this.enter(isHeld ? "connecting" : "idle");
  }

  succeed() {
    this.failures = 0;
    this.enter("online");
  }

  fail(error) {
    const isSignedOut = error?.status === 401 && this.login.user === NOBODY;
    this.failures = isSignedOut ? 0 : this.failures + 1;
    if (isSignedOut) this.enter("idle", error);
    else this.enter(this.failures > this.gateways ? "offline" : "connecting", error);
  }

  noteRequest(error) {
    if (this.isHeld) return;
    if (error && (error.status === 0 || isProxyFailure(error))) this.fail(error);
    else this.succeed();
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
    this.login = new Login(options);
    this.status = new Status(options.onState, this.urls.length, this.login);
    this.silences = 0; // attempts that have timed out since the last response
    this.pings = []; // the latest for each gateway
    this.current = Math.floor(Math.random() * this.urls.length);
  }

  get timeout() {
    return Math.min(this.options.timeout ?? TIMEOUT_MS, TIMEOUT_MS);
  }

  mayRenew(error) {
    return error.status === 401 && typeof this.options.token === "function";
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
      return await read(response, timer, this.urls[index]);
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

  // One attempt of a request, which ends after `ms` without progress.
  async exchange(path, init, ms, deadline) {
    const limit = () => Math.min(ms, deadline - Date.now());
    try {
      const result = await this.attempt(path, init, limit(), (response, timer) => bodyOf(response, () => timer.restart(limit())));
      this.status.noteRequest();
      return result;
    } catch (error) {
      if (!init.signal?.aborted) this.status.noteRequest(error);
      throw error;
    }
  }

  // Repeats a request, as the user who has made it, until it has an outcome. A request without a key must change nothing.
  async request(path, options = {}) {
    const { body, needsKey, isReader, signal } = options, { keyLifetime, deadline } = this.limits(options);
    if (signal?.aborted) throw noResponse(GIVEN_UP);
    const first = await this.login.get(deadline - Date.now(), signal);
    const key = needsKey ? (options.key ?? randomKey()) : undefined, mayChange = needsKey && !isReader;
    const more = new Headers(body ? { "Content-Type": "application/json" } : {});
    if (needsKey) {
      more.set("Idempotency-Key", headerText(key));
      more.set("Phub-Key-Lifetime", keyLifetime);
    }
    let { attemptTimeout = 15_000 } = this.options;
    let last = noResponse(GIVEN_UP);
    let isInDoubt = false;
    const isOver = () => Date.now() >= deadline || signal?.aborted;
    const noteFailure = (error) => void (last = error); // a failure of `token` may be part of the outage
    for (let failures = 0; !isOver(); await backOff(failures++, signal)) {
      const login = failures === 0 ? first : await this.login.get(deadline - Date.now(), signal).catch(noteFailure);
      if (isOver()) break;
      if (!login) continue;
      if (login.user !== first.user) throw mayChange ? unknownOutcome(userChanged(), key) : userChanged();
      const init = { method: body ? "POST" : "GET", headers: headersOf(login, more), body, signal };
      try {
        return await this.exchange(path, init, attemptTimeout, deadline);
      } catch (error) {
        last = error;
        isInDoubt ||= mayChange && mayHaveRun(error);
        if (!isTransient(error) && (error.status === 422 || error.status === 500)) throw error;
        if (!isTransient(error)) break; // this says nothing about earlier attempts
        // fetch shows no progress of an upload.
        if (body?.length > LARGE_BYTES && error.cause?.name === "AbortError") attemptTimeout *= 2;
      }
    }
    throw isInDoubt ? unknownOutcome(last, key) : last;
  }
}

// Acknowledges in the place of a page that a dialog blocks. Each message of the page postpones that.
const DEPUTY = `let timer;
  onmessage = ({ data: { url, ms } }) => {
    clearInterval(timer);
    timer = setInterval(() => fetch(url, { method: "POST" }).catch(() => {}), ms);
  };`;
let deputyUrl;

// Shows the gateway that the client of a stream is still there. Input drives it, since browsers slow a hidden page's timers.
class Acks {
  constructor(gateway, header, heartbeat, signal) {
    const [id, ms] = header.split(" ");
    Object.assign(this, { url: `${gateway}/_ack/${id}`, ms: Number(ms), heartbeat, signal });
    try {
      if (globalThis.document) this.deputy = new Worker((deputyUrl ??= URL.createObjectURL(new Blob([DEPUTY], { type: "text/javascript" }))));
    } catch {} // the page's policy forbids workers
    this.postpone();
  }

  postpone() {
    this.due = performance.now() + this.ms - this.heartbeat / 2;
    this.deputy?.postMessage({ url: this.url, ms: this.ms + this.heartbeat });
  }

  async sendIfDue() {
    if (performance.now() < this.due) return;
    this.postpone();
    const timer = watchdog(LONG_SILENCE_MS, this.signal);
    const response = await fetch(this.url, { method: "POST", signal: timer.signal }).catch(() => null);
    await response?.text().catch(() => null);
    timer.cancel();
    if (!response?.ok) this.due = Math.min(this.due, performance.now() + this.heartbeat / 2);
  }

  stop() {
    this.deputy?.terminate();
  }
}

// The messages of a stream. A heartbeat is an empty one, as on a socket.
async function* messagesOf(response, timer, gateway, signal) {
  const heartbeat = Number(response.headers.get("Phub-Heartbeat")), ack = response.headers.get("Phub-Ack");
  const acks = ack ? new Acks(gateway, ack, heartbeat, signal) : undefined;
  function onProgress() {
    timer.expectInput(heartbeat ? heartbeat + LATE_MS : LONG_SILENCE_MS);
    acks?.sendIfDue();
  }
  let partial = "";
  onProgress();
  try {
    for await (const chunk of chunksOf(response, onProgress)) {
      const lines = chunk.split("\n");
      lines[0] = partial + lines[0];
      partial = lines.pop();
      for (const line of lines) if (line) yield line.startsWith("data:") ? parse(line.slice(5)) : {};
    }
  } finally {
    acks?.stop();
  }
}

const discardBody = (response) => response.body.cancel();
const parameter = (actor) => `actor=${encodeURIComponent(actor)}`;

const bytesOf = (actors) => actors.map(parameter).join("&").length + 1;

function groupsOf(actors, maxBytes) {
  const groups = [];
  let bytes = Infinity;
  for (const actor of actors) {
    const size = bytesOf([actor]);
    if (bytes + size > maxBytes || groups.at(-1).length === STREAM_ACTORS) {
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

// The callbacks of a client's watches. As in the protocol, an `actor` is TYPE/NAME, or a reader's path and query.
// A watch that the gateway has refused is paused if it keeps listeners: all after 503, and otherwise those of stores.
// Calls `onChange(actor)` when an actor gains a listener, loses its last one or is resumed, and `onRetry(actors)` when
// pauses are over.
class Watches {
  listeners = new Map(); // sets, by actor
  pauses = new Map(); // the time of the next attempt, by actor

  constructor(transport, onChange, onRetry) {
    Object.assign(this, { transport, onChange, onRetry });
  }

  isWanted(actor) {
    return this.listeners.has(actor) && !this.pauses.has(actor);
  }

  of(actor) {
    return this.listeners.get(actor) ?? new Set();
  }

  add(actor, onView, onError, { onEvent, onMissed, onRecovered } = {}) {
    const listener = { onView, onError: onError ?? console.error, onEvent, onMissed, onRecovered };
    if (!onView || Object.values(listener).some((callback) => callback != null && typeof callback !== "function")) {
      throw new TypeError("watch: a function expected");
    }
    return this.listen(actor, listener);
  }

  // A listener with `isStore` also gets a view that equals the last one.
  listen(actor, listener) {
    const set = this.of(actor).add(listener);
    this.listeners.set(actor, set);
    this.resume(actor);
    return () => {
      if (set.delete(listener) && set.size === 0) this.remove(actor);
    };
  }

  remove(actor) {
    this.of(actor).clear();
    this.listeners.delete(actor);
    this.resume(actor);
  }

  resume(actor) {
    this.pauses.delete(actor);
    this.onChange(actor);
  }

  resumeAll() {
    for (const actor of [...this.pauses.keys()]) this.resume(actor);
  }

  pause(actor, ms) {
    this.pauses.delete(actor); // the longest wait comes first
    if (!this.listeners.has(actor)) return;
    this.pauses.set(actor, performance.now() + ms);
    this.retries ??= this.retryPaused();
  }

  async retryPaused() {
    while (this.pauses.size > 0) {
      await backOff(Infinity);
      if (this.pauses.size > 0) this.transport.login.poll(); // there may be no connection whose heartbeats do that
      await this.onRetry([...this.pauses.keys()].filter((actor) => this.pauses.get(actor) <= performance.now()));
    }
    this.retries = undefined;
  }

  refuse(actor, error) {
    if (!isTransient(error)) return this.end(actor, error);
    this.pause(actor, 0);
    this.interrupt(actor);
    this.noteFailure(actor, error, this.transport.timeout);
  }

  needsEvents(actor) {
    return [...this.of(actor)].some(({ onEvent, onMissed }) => onEvent || onMissed);
  }

  // The gap is reported with the next view, when events arrive again. What a listener fetches then has no further gap.
  interrupt(actor) {
    for (const listener of this.of(actor)) listener.hasGap = listener.last !== undefined;
  }

  // The next view is delivered even if it equals the last one.
  forget(listener) {
    if (listener.last !== undefined) listener.last = null;
  }

  forgetAll() {
    for (const set of this.listeners.values()) for (const listener of set) this.forget(listener);
  }

  // Reports an error after which the watch goes on.
  fail(listener, error) {
    listener.hasFailed = true;
    notify(listener.onError, error);
  }

  // Notes a failure after which the watch goes on, and reports it once if there has been no view for too long.
  noteFailure(actor, error, timeout) {
    for (const listener of [...this.of(actor)]) {
      listener.reportAt ??= performance.now() + Math.min(timeout, REPORT_MS);
      if (performance.now() < listener.reportAt) continue;
      listener.reportAt = Infinity;
      this.forget(listener);
      this.fail(listener, error);
    }
  }

  deliver(message) {
    if (message.status) return this.refuse(message.actor, new PhubError(message.status, message.error));
    if ("view" in message || message.error) return this.show(message);
    for (const { last, onEvent, onMissed } of this.of(message.actor)) {
      if (last === undefined) continue; // a watch begins with a view
      if (message.missed) notify(onMissed);
      else if ("event" in message) notify(onEvent, message.event, message.data);
    }
  }

  show({ actor, view, error }) {
    const text = stringify({ view, error }), set = this.of(actor), { login } = this.transport, { changes } = login;
    for (const listener of set) {
      if (login.changes !== changes) break; // a callback has changed the user or the claims
      const { last, hasGap } = listener, hasRecovered = listener.hasFailed && !error;
      Object.assign(listener, { last: text, hasGap: false, reportAt: undefined });
      if (hasRecovered) listener.hasFailed = false;
      const isDue = last !== text || listener.isStore;
      if (isDue && error) this.fail(listener, new PhubError(WATCH_STATUSES[error.code] ?? 500, error));
      else if (isDue) notify(listener.onView, view);
      if (hasRecovered && set.has(listener)) notify(listener.onRecovered);
      if (hasGap && set.has(listener)) notify(listener.onMissed);
    }
  }

  report(actor, error) {
    for (const listener of [...this.of(actor)]) this.fail(listener, error);
  }

  end(actor, error) {
    const set = this.of(actor), listeners = [...set];
    for (const listener of listeners) if (!listener.isStore) set.delete(listener);
    if (set.size === 0) this.listeners.delete(actor);
    this.pause(actor, REFUSED_MS);
    for (const { onError } of listeners) notify(onError, error);
  }
}

// All watches of a client share streams, because a browser opens only six connections to a host. An actor is never on
// two streams at once, so its views stay in order.
class Streams {
  urlBytes = URL_BYTES;

  constructor(transport) {
    this.transport = transport;
    this.watches = new Watches(transport, () => this.reconnect(), (actors) => this.retry(actors));
  }

  changeUser() {
    this.changeClaims();
  }

  changeClaims() {
    this.watches.forgetAll();
    this.watches.resumeAll();
    this.reconnect(backOff(0)); // the pause is for a function `token` that names another user each time
  }

  // The actor's next view is read after this call.
  reopen(actor) {
    this.watches.resume(actor);
  }

  async reconnect(pause) {
    this.connection?.abort();
    const { signal } = (this.connection = new AbortController()), { watches } = this;
    await pause;
    if (signal.aborted) return;
    const groups = groupsOf([...watches.listeners.keys()].filter((actor) => watches.isWanted(actor)), this.urlBytes);
    this.transport.status.hold(groups.length > 0);
    for (const group of groups) this.follow(group, signal);
    if (groups.length < HOST_CONNECTIONS || !globalThis.document || this.hasWarned) return;
    this.hasWarned = true;
    console.warn(`phub: ${groups.length} streams block other requests without HTTP/2; use the transport "socket"`);
  }

  // Asks beside the open streams, which are interrupted only when a paused watch is admitted.
  async retry(actors) {
    const { transport, watches } = this, { signal } = this.connection;
    for (const actor of actors.slice(0, MAX_PROBES)) {
      const login = await transport.login.get(transport.timeout, signal).catch(() => null);
      if (!login || signal.aborted) return;
      try {
        const init = { headers: headersOf(login), signal };
        await transport.attempt(`/_watch?${parameter(actor)}`, init, transport.patience(SILENCE_MS), discardBody);
        return watches.resumeAll();
      } catch (error) {
        if (signal.aborted) return;
        if (transport.mayRenew(error)) watches.report(actor, error);
        else watches.refuse(actor, error);
      }
    }
  }

  // A stream is refused as a whole if no actor is admitted. Halving the list finds the reason for each.
  async refused(actors, error, signal) {
    if (actors.length <= 1 || error.status === 401) {
      for (const actor of actors) this.watches.end(actor, error);
      return void this.reconnect();
    }
    const halves = [actors.slice(0, actors.length >> 1), actors.slice(actors.length >> 1)];
    const admitted = [await this.probe(halves[0], signal), await this.probe(halves[1], signal)];
    if (signal.aborted) return;
    const urlBytes = Math.max(...halves.map(bytesOf), MIN_URL_BYTES);
    const wasTooLong = admitted.every(Boolean) && urlBytes < bytesOf(actors);
    if (!wasTooLong) return this.noteFailure(actors, error);
    this.urlBytes = urlBytes;
    this.reconnect();
  }

  noteFailure(actors, error) {
    this.transport.status.fail(error);
    for (const actor of actors) this.watches.noteFailure(actor, error, this.transport.timeout);
  }

  // Returns true if the stream has opened, and `read` has returned.
  async open(actors, signal, read) {
    if (signal.aborted) return;
    const { login, status, timeout } = this.transport;
    let headers;
    try {
      const current = await login.get(timeout, signal);
      if (signal.aborted || current.user !== login.user) return;
      headers = headersOf(login.latest);
      const needsEvents = actors.some((actor) => this.watches.needsEvents(actor));
      const path = `/_watch?${actors.map(parameter).join("&")}&heartbeat=fast&liveness=1&partial=1${needsEvents ? "&events=1" : ""}`;
      await this.transport.attempt(path, { headers, signal }, this.transport.patience(SILENCE_MS), read);
      return true;
    } catch (error) {
      if (signal.aborted) return;
      if (headers && isTransient(error)) return this.noteFailure(actors, error);
      if (headers && !this.transport.mayRenew(error)) return this.refused(actors, error, signal);
      status.fail(error);
      for (const actor of actors) this.watches.report(actor, error);
    }
  }

  probe(actors, signal) {
    return this.open(actors, signal, discardBody);
  }

  async read(messages, timer) {
    const { login, status } = this.transport, inbox = new Inbox(login, timer.signal, timer.abort);
    try {
      for await (const message of messages) {
        if (timer.signal.aborted) break;
        status.succeed();
        if (message.actor) inbox.push(() => this.watches.deliver(message), true);
        else login.poll();
      }
    } finally {
      await inbox.drained;
    }
    throw noResponse("the stream has ended");
  }

  async follow(group, signal) {
    for (let failures = 0; !signal.aborted; failures++) {
      const began = Date.now(), actors = group.filter((actor) => this.watches.isWanted(actor));
      for (const actor of actors) this.watches.interrupt(actor);
      await this.open(actors, signal, (response, timer, gateway) => this.read(messagesOf(response, timer, gateway, signal), timer));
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
  unconfirmed = 0; // tokens without such an answer
  claims; // of the last token that was sent
  liveness; // the gateway's intervals, once they apply
  parts = ""; // of a long message

  constructor(transport, login, parent, onMessage) {
    const { WebSocket = globalThis.WebSocket } = transport.options;
    Object.assign(this, { transport, user: login.user, onMessage });
    this.socket = new WebSocket(`${transport.urls[transport.current].replace(/^http/, "ws")}/_socket`);
    this.timer = watchdog(transport.patience(SILENCE_MS), parent);
    this.inbox = new Inbox(transport.login, this.timer.signal, (cause) => this.close(noResponse(cause)));
    this.ended = aborted(this.timer.signal).then(() => this.release());
    this.socket.onopen = () => this.authenticate(login);
    this.socket.onmessage = ({ data }) => this.read(data);
    this.socket.onerror = this.socket.onclose = (event) => {
      const reason = this.sentAt === undefined ? NO_UPGRADE : event?.reason || "the socket has closed";
      this.inbox.push(() => this.close(noResponse(reason)));
    };
  }

  get isOpen() {
    return this.ready !== undefined && !this.timer.signal.aborted;
  }

  send(text) {
    this.sentAt = performance.now();
    this.socket.send(text);
  }

  authenticate({ token, name, claims }) {
    this.claims = claims;
    this.unconfirmed++;
    this.send(stringify({ token: token ?? "", user: name?.toString() }));
  }

  // The gateway judges the open watches, and all later messages, by the latest claims.
  sendClaims() {
    const { latest } = this.transport.login;
    if (!this.isOpen || latest.claims === this.claims) return;
    if (stringify(latest.claims) === stringify(this.claims)) this.claims = latest.claims;
    else this.authenticate(latest);
  }

  // A token that the function fails to renew expires, and the next link reports that.
  async renew(ms) {
    this.renewal?.cancel();
    const timer = (this.renewal = watchdog(Math.max(Math.min(ms / 2, MAX_KEY_SECONDS * 1000), 1000), this.timer.signal));
    await aborted(timer.signal);
    timer.cancel();
    if (!this.isOpen) return;
    const login = await this.transport.login.get(TIMEOUT_MS, this.timer.signal).catch(() => null);
    if (this.isOpen && login?.user === this.user) this.authenticate(this.transport.login.latest);
    else if (this.isOpen) this.renew(ms / 2);
  }

  // A gateway without `liveness` sends a long message whole, which looks like silence. It gets more time after each failure.
  expectInput() {
    this.timer.expectInput(this.liveness ? this.liveness.heartbeat + LATE_MS : this.transport.patience(SILENCE_MS));
  }

  read(data) {
    if (this.timer.signal.aborted) return;
    const isHeartbeat = data === "{}";
    if (isHeartbeat || this.liveness) this.transport.silences = 0;
    this.expectInput();
    // The WebSocket answers pings by itself, but a ping may be stuck behind other messages.
    if (!isHeartbeat && performance.now() - this.sentAt >= this.liveness?.ack) this.send("{}");
    if (data[0] === "+") return void (this.parts += data.slice(1));
    const text = data[0] === "=" ? this.parts + data.slice(1) : data;
    this.parts = "";
    try {
      const message = parse(text), isPrivate = message.actor !== undefined;
      if (!isPrivate && this.views.size > 0) this.transport.login.poll();
      const handle = () => this.receive(message, text);
      if (!isPrivate && this.isReply(message)) this.inbox.pushReply(handle);
      else this.inbox.push(handle, isPrivate);
    } catch (cause) {
      this.close(noResponse(cause));
    }
  }

  // The answer to an unwatch does not count, because it must follow the last view of that watch.
  isReply({ id }) {
    return this.answers.has(id) && ![...this.unwatching.values()].includes(id);
  }

  receive(message, text) {
    if (message.liveness === null) this.send('{"liveness":1}');
    if (message.liveness) {
      this.liveness = message.liveness;
      this.expectInput();
    }
    if (message.ready) {
      const isFirst = !this.ready;
      this.ready = message;
      this.unconfirmed--;
      if (isFirst) this.sendClaims();
      this.transport.status.succeed();
      if (message.expires_in && typeof this.transport.options.token === "function") this.renew(message.expires_in * 1000);
    } else if (message.status && !this.ready) {
      return this.close(new PhubError(message.status, message.error));
    }
    const onAnswer = this.answers.get(message.id);
    this.answers.delete(message.id);
    if (onAnswer) onAnswer(message);
    else if (!this.unwatching.has(message.actor)) this.onMessage(message, text);
  }

  // `members` is the JSON of an object without its braces. Returns the id, or nothing if the gateway would close the socket.
  request(members, onAnswer) {
    const id = ++this.lastId, text = `{"id":${id},${members}}`, limit = this.ready.max_bytes;
    if (text.length * 3 > limit && new TextEncoder().encode(text).length > limit) return;
    this.answers.set(id, onAnswer);
    this.send(text);
    return id;
  }

  watch(actor) {
    this.sendClaims();
    this.views.set(actor, null);
    this.send(stringify({ watch: actor }));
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

  constructor(transport) {
    if (!(transport.options.WebSocket ?? globalThis.WebSocket)) {
      throw new TypeError("connect: there is no global WebSocket; pass the class in the option WebSocket");
    }
    this.transport = transport;
    const retry = (actors) => actors.forEach((actor) => this.watches.resume(actor));
    this.watches = new Watches(transport, (actor) => this.followSoon(actor), retry);
  }

  // Reopening drops the views and events that are in transit.
  changeClaims() {
    for (const actor of [...(this.link?.views.keys() ?? [])]) this.reopen(actor);
    this.link?.sendClaims();
    this.watches.forgetAll();
    this.watches.resumeAll();
  }

  // The actor's next view is read after this call.
  reopen(actor) {
    if (this.link?.isOpen && this.link.views.has(actor)) this.link.unwatch(actor);
    this.watches.interrupt(actor);
    this.watches.resume(actor);
  }

  // The watches go on as the new user, over a new link.
  changeUser() {
    this.link?.close(userChanged());
    this.watches.forgetAll();
    this.watches.resumeAll();
    for (const call of this.calls()) {
      if (call.user === undefined) continue;
      call.isInDoubt ||= call.isSent;
      this.fail(call, userChanged());
    }
  }

  get isNeeded() {
    return this.lanes.size > 0 || this.watches.listeners.size > this.watches.pauses.size;
  }

  use() {
    if (!this.isNeeded) return;
    this.isClosing = false;
    this.transport.status.hold(true);
    if (!this.running) this.run((this.running = new AbortController()).signal);
  }

  // Calls in progress keep the socket until they end.
  close() {
    this.isClosing = true;
    if (this.isNeeded) return;
    this.link?.close();
    this.running?.abort();
    this.running = undefined;
    this.transport.status.hold(false);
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
    const { transport } = this, { urls } = transport;
    let link;
    try {
      const login = await transport.login.get(transport.timeout, signal);
      if (signal.aborted || login.user !== transport.login.user) return;
      link = this.link = new Link(transport, login, signal, (message, text) => this.receive(message, text));
    } catch (error) {
      if (signal.aborted) return;
      transport.status.fail(error);
      // For a call that has been tried, the failure of `token` may be part of the outage.
      for (const call of this.calls()) if (!call.last) this.fail(call, error);
      for (const actor of [...this.watches.listeners.keys()]) this.watches.report(actor, error);
      return;
    }
    const error = await link.ended, isOfThisUser = link.user === transport.login.user && error.code !== "user_changed";
    const isFinal = isOfThisUser && !isTransient(error);
    if (signal.aborted) return;
    if (isOfThisUser) transport.status.fail(error);
    if (!isFinal) transport.current = (transport.current + 1) % urls.length;
    for (const call of this.calls()) {
      if (call.user === undefined) continue; // it waits for its token, which may be another user's
      call.isInDoubt ||= call.id !== undefined;
      call.id = undefined;
      if (isOfThisUser) call.last = error;
      if (isFinal) this.fail(call, error);
    }
    for (const lane of this.lanes.values()) lane.isBroken = false;
    this.watches.pauses.clear();
    for (const actor of [...this.watches.listeners.keys()]) {
      this.watches.interrupt(actor);
      if (transport.mayRenew(error)) this.watches.report(actor, error);
      else if (isFinal) this.watches.end(actor, error);
      else if (isOfThisUser) this.watches.noteFailure(actor, error, transport.timeout);
    }
  }

  receive(message, text) {
    const { actor, status } = message, { link, watches } = this;
    if (message.ready) {
      for (const watched of watches.listeners.keys()) this.follow(watched);
      for (const lane of [...this.lanes.values()]) this.send(lane);
    }
    if (!link.views.has(actor)) return;
    if (status) link.views.delete(actor);
    else if ("view" in message || message.error) link.views.set(actor, text);
    const mayBeOutdated = status === 403 && link.unconfirmed > 0; // a later token may be allowed
    if (mayBeOutdated) this.reopen(actor);
    else watches.deliver(message);
  }

  // A new listener waits for the function `token`, which may give another user or other claims.
  followSoon(actor) {
    this.use();
    queueMicrotask(() => this.link?.inbox.push(() => this.follow(actor), this.link.isOpen && this.watches.isWanted(actor)));
  }

  // Makes the link watch the actor if and only if it has listeners, and gives new listeners the latest view.
  follow(actor) {
    const { link, watches } = this;
    if (!link?.isOpen) return;
    const isWanted = watches.isWanted(actor), latest = link.views.get(actor);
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
      this.identify(call);
    });
  }

  // A call belongs to the user of the token that is asked for when the call is made.
  async identify(call) {
    const { login } = this.transport;
    try {
      const answer = login.ask();
      call.user = (answer.then ? await answer : answer).user;
      if (call.user !== login.user) throw userChanged();
    } catch (error) {
      this.fail(call, error);
    }
    this.send(call.lane);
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
      if (call.user !== link.user) break;
      if (call.id === undefined) this.attempt(call, after);
      if (call.id === undefined) continue;
      after = call.id;
      if (++count === WINDOW) break;
    }
  }

  attempt(call, after) {
    const { link } = this;
    if (Date.now() >= call.deadline) return this.fail(call);
    link.sendClaims();
    call.key ??= `${link.ready.nonce}-${link.lastId}`;
    const members = `${call.members},"key":${stringify(call.key)}${after ? `,"after":${after}` : ""}`;
    call.id = link.request(members, (answer) => this.answered(call, answer));
    if (call.id !== undefined) call.isSent = true;
    else this.fail(call, new PhubError(413, { code: "too_large", message: "the call is too large" }));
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

const LOADING = Object.freeze({ status: "loading" });
const asPhubError = (cause) => (cause instanceof PhubError ? cause : noResponse(cause));

// The latest outcome of a watch, with the contracts of React's useSyncExternalStore and of Svelte's stores. The watch
// follows the subscribers after a microtask, so a remount keeps it, and rendering on a server opens none.
//
// A store keeps its last value unless the user may no longer see it:
//
//   after            | a confirmed value     | an unconfirmed value
//   a result         | is replaced           | is replaced
//   other claims     | becomes unconfirmed   | stays until its deadline
//   an outage        | stays                 | is removed
//   both of these    | is removed            | is removed
//   any other error  | is removed            | is removed
//   another user     | is removed            | is removed
class Store {
  snapshot = LOADING;
  text; // of that snapshot's status and error
  kept; // `{ value, text }`, if the snapshot has a value
  deadline; // a timer, while the gateway has not confirmed that value for the current claims
  subscribers = new Set();
  isClosed = false; // from `client.close()` until the next subscriber
  stop; // ends the watch, if there is one
  refreshes = []; // the callbacks that get the next outcome
  laterRefreshes = []; // these need a watch that opens after that outcome

  // Each function keeps the whole store alive, since React holds only the functions.
  live = {
    getSnapshot: () => this.snapshot,
    subscribe: (callback) => this.subscribe(callback),
    refresh: () => this.refresh(),
  };

  constructor(carrier, actor, active) {
    Object.assign(this, { carrier, actor, active });
  }

  // How long the store waits for its gateway.
  get patience() {
    return Math.min(this.carrier.transport.timeout, REPORT_MS);
  }

  subscribe(callback) {
    if (typeof callback !== "function") throw new TypeError("subscribe: a function expected");
    if (this.snapshot !== LOADING) this.carrier.transport.login.poll(); // it may be the previous user's
    const subscriber = { callback };
    this.isClosed = false;
    this.subscribers.add(subscriber);
    this.active.add(this);
    queueMicrotask(() => this.reconcile());
    this.inform(subscriber);
    return () => {
      this.subscribers.delete(subscriber);
      queueMicrotask(() => this.reconcile());
    };
  }

  refresh() {
    const unsubscribe = this.subscribe(() => {});
    const expire = () => {
      const refreshes = this.takeRefreshes(), error = noResponse("the watch has not answered");
      this.fail(error);
      const snapshot = this.snapshot.status === "error" ? this.snapshot : { status: "error", error };
      for (const resolve of refreshes) resolve(snapshot);
    };
    const timer = setTimeout(expire, this.patience);
    return new Promise((resolve) => this.laterRefreshes.push(resolve)).finally(() => {
      clearTimeout(timer);
      unsubscribe();
    });
  }

  // Reopens the watch only after the previous refresh has its outcome, so that frequent refreshes cannot starve it.
  reconcile() {
    if (this.subscribers.size === 0) return this.release();
    if (this.isClosed) return;
    const mustReopen = this.refreshes.length === 0 && this.laterRefreshes.length > 0;
    if (mustReopen) this.refreshes = this.laterRefreshes.splice(0);
    if (this.actor.length > TARGET_BYTES) {
      const message = `a watched reader's path and query may have ${TARGET_BYTES} bytes`;
      return this.receive(() => this.fail(new PhubError(400, { code: "bad_request", message })));
    }
    this.stop ??= this.carrier.watches.listen(this.actor, {
      isStore: true,
      onView: (value) => this.receive(() => this.succeed(value)),
      onError: (error) => this.receive(() => this.fail(asPhubError(error))),
    });
    if (mustReopen) this.carrier.reopen(this.actor);
  }

  // `apply` makes the snapshot of an outcome of the watch.
  receive(apply) {
    const refreshes = this.refreshes.splice(0);
    apply();
    if (this.snapshot.status === "loading") this.laterRefreshes.push(...refreshes); // a subscriber has changed the token
    else for (const resolve of refreshes) resolve(this.snapshot);
    if (this.laterRefreshes.length > 0) queueMicrotask(() => this.reconcile());
  }

  // An equal value stays the same object, so that nothing which depends on it is rendered again.
  succeed(value) {
    const text = stringify(value);
    this.set({ status: "ready" }, text === this.kept?.text ? this.kept : { value, text });
  }

  fail(error) {
    const keepsValue = isTransient(error) && this.deadline === undefined;
    this.set({ status: "error", error }, keepsValue ? this.kept : undefined);
  }

  changeClaims() {
    const mayBeConfirmed = this.kept && this.snapshot.status !== "error" && !this.isClosed;
    if (!mayBeConfirmed) return this.reset();
    this.deadline ??= setTimeout(() => this.reset(), this.patience);
    this.set(LOADING, this.kept);
  }

  reset() {
    this.set(LOADING);
  }

  set(state, kept) {
    const isUnconfirmed = kept && state === LOADING;
    if (!isUnconfirmed) {
      clearTimeout(this.deadline);
      this.deadline = undefined;
    }
    const text = stringify([state, state.error?.message]);
    if (text === this.text && kept === this.kept) return;
    this.text = text;
    this.kept = kept;
    this.snapshot = kept ? { ...state, value: kept.value } : state;
    for (const subscriber of this.subscribers) this.inform(subscriber);
  }

  inform(subscriber) {
    if (subscriber.last === this.snapshot) return;
    subscriber.last = this.snapshot;
    notify(subscriber.callback, this.snapshot);
  }

  takeRefreshes() {
    return [...this.refreshes.splice(0), ...this.laterRefreshes.splice(0)];
  }

  stopWatch() {
    this.stop?.();
    this.stop = undefined;
  }

  release() {
    this.stopWatch();
    this.active.delete(this);
    this.reset();
  }

  close() {
    this.isClosed = true;
    this.stopWatch();
    for (const resolve of this.takeRefreshes()) resolve({ status: "error", error: noResponse("the client was closed") });
    if (this.deadline !== undefined) this.reset();
  }
}

// One store for each actor or reader, as long as it has subscribers or the application refers to it.
class Stores {
  references = new Map(); // weak ones
  active = new Set(); // the stores with subscribers
  sweepAt = 0; // a number of references

  constructor(carrier) {
    this.carrier = carrier;
  }

  get(actor) {
    const known = this.references.get(actor)?.deref();
    if (known) return known.live;
    if (this.references.size >= this.sweepAt) this.sweep();
    const store = new Store(this.carrier, actor, this.active);
    this.references.set(actor, new WeakRef(store));
    return store.live;
  }

  sweep() {
    for (const [actor, reference] of this.references) if (!reference.deref()) this.references.delete(actor);
    this.sweepAt = 2 * this.references.size;
  }
}

// Gives `members` a property for every other name. `await` and JSON.stringify must not find one.
// Without a prototype, Svelte's `$state` leaves the object as it is. Its own proxy would hide those properties.
function withNames(members, make) {
  const isOrdinary = (name) => typeof name !== "string" || name in members || name === "then" || name === "toJSON";
  return new Proxy(members, { get: (_, name) => (isOrdinary(name) ? members[name] : make(name)), getPrototypeOf: () => null });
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
const hasLoneSurrogate = (json) => /\\ud[89a-f]/.test(json);

// The query for the arguments in `body`, or null if a URL cannot carry them unchanged.
function readerQueryOf(body) {
  if (body.length > URL_BYTES || hasLoneSurrogate(body)) return null;
  const args = parse(body), query = String(queryOf(args));
  return query.length > URL_BYTES || Object.values(args).some(mayBeMisread) ? null : query;
}

// The query of a watched reader, which is the same for equal arguments.
function liveQueryOf(args) {
  const named = sorted(parse(stringify(args ?? {}) ?? "null"));
  if (!named || typeof named !== "object" || Array.isArray(named)) throw new TypeError("live: an object of arguments expected");
  const entries = Object.entries(named).map(([name, value]) => {
    const needsJson = mayBeMisread(value) || hasLoneSurrogate(stringify(value));
    return needsJson ? [`${name}.json`, stringify(value)] : [name, value];
  });
  return queryOf(Object.fromEntries(entries));
}

// The gateway that has served this module. Vite moves the module, so there it is the one that has served the page.
function defaultUrl() {
  const own = import.meta.url; // in a variable, or bundlers take the URL for an asset's
  const isBundled = import.meta.env?.MODE !== undefined || !/^https?:/.test(own);
  return isBundled ? (globalThis.location?.origin ?? []) : new URL(".", own);
}

export function connect(urls = defaultUrl(), options = {}) {
  const transport = new Transport(urls, options);
  if (!["http", "socket"].includes(options.transport ?? "http")) throw new TypeError('connect: transport is "http" or "socket"');
  if (options.onState != null && typeof options.onState !== "function") throw new TypeError("connect: onState is a function");
  const socket = options.transport === "socket" ? new Socket(transport) : undefined;
  const carrier = socket ?? new Streams(transport), { watches } = carrier, stores = new Stores(carrier);
  transport.login.onClaims = () => {
    carrier.changeClaims();
    for (const store of stores.active) store.changeClaims();
  };
  transport.login.onChange = () => {
    carrier.changeUser();
    for (const store of stores.active) store.reset();
  };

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
      return transport.request(target, { body, key, needsKey: true, lifetime, isReader: read, signal, timeout });
    }
    const view = ({ signal, timeout } = {}) =>
      transport.request(path, { signal, timeout }).catch((error) => (error.code === "no_actor" ? null : Promise.reject(error)));
    const watch = (onView, onError, handlers) => watches.add(id, onView, onError, handlers);
    view.live = () => stores.get(id);
    return withNames({ call, view, watch }, (method) => {
      const invoke = (args, callOptions) => call(method, args, callOptions);
      invoke.live = (args) => stores.get(`${path}${segment(method)}?${liveQueryOf(args)}`);
      return invoke;
    });
  }

  async function list(type, name, params, { signal, timeout } = {}) {
    return transport.request(`/_list${segment(type)}${segment(name)}?${queryOf(params)}`, { signal, timeout });
  }

  async function find(type, query, { signal, timeout } = {}) {
    refuseMissing(query?.where ?? {}, "where");
    return transport.request(`/_find${segment(type)}`, { body: stringify(query ?? {}), signal, timeout });
  }

  function close() {
    for (const store of stores.active) store.close();
    for (const watched of [...watches.listeners.keys()]) watches.remove(watched);
    socket?.close();
  }

  return withNames({ actor, list, find, close }, (type) => (name) => actor(type, name));
}
