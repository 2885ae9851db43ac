// Keeps a view current while somebody looks, and says when it is not.
//
// A view consists of blocks, each with its own request. Beside them a pulse asks every second which nodes answer. The
// view is stale as a whole when the pulse or a block's refresh has failed or is overdue.
import { ask, session } from './api.js';
import { duration, h, notice, update, withCommands } from './dom.js';

const PULSE_MS = 1000;
const OVERDUE_MS = 2500; // of a request
const TICK_MS = 250;
const NAMED = 3; // absent nodes
const REST = 10; // times the duration of a request, so that an expensive view is refreshed less often
const MAX_REST_MS = 10000;
const TRANSIENT = ['unreachable', 'noconnection', 'node_receive_timeout'];

const pulse = { error: undefined, askedAt: undefined };
const blocks = new Set(); // { error, askedAt, loadedAt }, of the present view
const changes = new EventTarget(); // "change": the pulse has news; "write": this page has changed something
const alert = h('div.alerts', { role: 'alert' });
const view = h('div');

const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));
const visibilityChange = () => new Promise(resolve => document.addEventListener('visibilitychange', resolve, { once: true }));
const isOverdue = ({ askedAt }) => performance.now() - askedAt > OVERDUE_MS;
export const nodesThatAre = state => Object.keys(session.states).filter(name => session.states[name] === state).sort();
export const absenceOf = name => (['stopped', 'gone'].includes(session.states[name]) ? session.states[name] : 'lost');

async function untilVisible() {
  while (document.hidden) await visibilityChange();
}

function untilEvent(names, signal) {
  return new Promise(resolve => {
    for (const name of names) changes.addEventListener(name, resolve, { signal, once: true });
    signal.addEventListener('abort', resolve);
  });
}

let writes = 0;

// Reloads all blocks, also those that are otherwise read once.
export function noteWrite() {
  writes++;
  changes.dispatchEvent(new Event('write'));
}

// ---- what the view says about itself

function outageText() {
  if (pulse.error?.other_cluster) return `${pulse.error.message}. Start a new console for another cluster.`;
  if (pulse.error && !['noconnection', 'node_receive_timeout'].includes(pulse.error.code)) return pulse.error.message;
  const silence = `${session.node ?? 'The node'} does not answer`;
  return pulse.error ? `${silence}, and no other node does. The console keeps trying.` : `${silence}.`;
}

// The banner stays on the screen, so it names only a few nodes. The overview has all.
function absenceText(state, ofOne, ofMany) {
  const names = nodesThatAre(state);
  if (names.length === 0) return '';
  const more = names.length > NAMED ? ` and ${names.length - NAMED} more` : '';
  return `${names.slice(0, NAMED).join(', ')}${more} ${names.length === 1 ? ofOne : ofMany}. `;
}

function showFreshness() {
  const loaded = [...blocks].filter(block => block.loadedAt);
  const late = loaded.filter(block => block.error || isOverdue(block));
  const isOffline = Boolean(pulse.error) || isOverdue(pulse);
  const isStale = isOffline || late.length > 0;
  const age = Date.now() - Math.min(...(isOffline ? loaded : late).map(block => block.loadedAt));
  const ageText = Number.isFinite(age) && ` What you see is ${duration(Math.max(1000, Math.round(age / 1000) * 1000))} old.`;
  const absences = absenceText('silent', 'does not answer', 'do not answer') + absenceText('lost', 'is lost', 'are lost');
  view.classList.toggle('stale', isStale);
  view.classList.toggle('offline', isOffline);
  update(alert,
    isStale && notice([isOffline ? outageText() : 'This view could not be refreshed.', ageText]),
    !isOffline && absences.length > 0 && notice([absences, `This is what ${session.node} sees.`], 'warn'));
}

// The banner stays at the top of the screen, so the focus has to stay below it.
new ResizeObserver(() => {
  document.documentElement.style.scrollPaddingTop = `${alert.offsetHeight + 8}px`;
  const { activeElement: focused } = document;
  const { top, bottom } = focused.getBoundingClientRect();
  const isCovered = view.contains(focused) && bottom > 0 && top < alert.getBoundingClientRect().bottom;
  if (isCovered) focused.scrollIntoView({ block: 'nearest' });
}).observe(alert);

// ---- the pulse

async function beat() {
  const before = JSON.stringify([Boolean(pulse.error), session.node, Object.entries(session.states).sort(), session.hubs]);
  pulse.askedAt = performance.now();
  try {
    const { node, states, hubs } = await ask('pulse');
    Object.assign(session, { node, states, hubs: hubs.map(hub => hub.id) });
    pulse.error = undefined;
  } catch (error) {
    pulse.error = error;
  }
  pulse.askedAt = undefined;
  const after = JSON.stringify([Boolean(pulse.error), session.node, Object.entries(session.states).sort(), session.hubs]);
  if (after !== before) changes.dispatchEvent(new Event('change'));
}

// `onChange` is called when a node or a hub has come or gone.
export async function startPulse(onChange) {
  changes.addEventListener('change', onChange);
  setInterval(() => document.hidden || showFreshness(), TICK_MS);
  for (;;) {
    await beat();
    await sleep(PULSE_MS);
    await untilVisible();
  }
}

// ---- views and their blocks

// The elements of `main` for a new view.
export function frame(content) {
  view.replaceChildren(content);
  return [alert, view];
}

// An element that shows the result of `load`, and again every `every` ms while the page is visible, until the view ends.
// Without `every`, only a lost connection is tried again. After an error, the last result stays.
// A frame only holds other blocks, so it has no age.
export function live(signal, load, { every, maxRest = MAX_REST_MS, isFrame = false } = {}) {
  const failure = h('div.failure');
  const content = h('div', {}, h('p.loading', {}, 'Loading…'));
  const block = {};
  if (!isFrame) blocks.add(block);
  signal.addEventListener('abort', () => blocks.delete(block));

  // Returns the time until the next attempt, if there is one.
  async function refresh() {
    block.askedAt = performance.now();
    try {
      update(content, await load());
      update(failure);
      Object.assign(block, { error: undefined, loadedAt: Date.now() });
      const hasWaited = nodesThatAre('silent').length > 0; // then the duration is no cost
      return every && (hasWaited ? every : Math.max(every, Math.min(REST * (performance.now() - block.askedAt), maxRest)));
    } catch (error) {
      update(failure, notice(withCommands(error.message)));
      block.error = error;
      return every ?? (TRANSIENT.includes(error.code) && PULSE_MS);
    } finally {
      block.askedAt = undefined;
    }
  }

  (async () => {
    while (!signal.aborted) {
      const known = writes;
      const rest = await refresh();
      if (isFrame && !rest) return;
      if (known !== writes) continue;
      await (rest ? untilEvent(['change', 'write'], AbortSignal.timeout(rest)) : untilEvent(['write'], signal));
      await untilVisible();
    }
  })();
  return h('div.block', {}, failure, content);
}
