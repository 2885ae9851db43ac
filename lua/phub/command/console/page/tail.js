// The methods that end on all nodes. Each request renews the nodes' taps, which expire once the page stops asking.
import { ask, live } from './api.js';
import { badge, card, childLink, code, counted, duration, filter, h, heading, link, muted, notice, table, time } from './dom.js';

const MAX_LINES = 200;
const LEASE_MS = 10000; // of a tap

const subject = ({ actor, is_server: isServer }) => (isServer ? link('process', { target: actor }, actor) : childLink(actor));

export function tail({ target = '' }, signal) {
  const reader = crypto.randomUUID();
  let cursors = '';
  let lines = [];
  let lost = 0;
  let silent = [];
  let askedAt;
  let resumedAt;
  let isPaused = false;

  async function poll() {
    const batch = await ask('tail', { reader, target, cursors }, signal);
    if (Date.now() - askedAt > LEASE_MS) resumedAt = Date.now();
    askedAt = Date.now();
    ({ cursors, silent } = batch);
    lost += batch.lost;
    lines = [...batch.lines, ...lines].sort((a, b) => b.time - a.time || b.number - a.number).slice(0, MAX_LINES);
  }

  function onclick({ target: button }) {
    isPaused = !isPaused;
    button.textContent = isPaused ? 'Resume' : 'Pause';
  }

  return [
    heading('Live tail', muted(`the last ${MAX_LINES} methods, the newest first`), h('button', { onclick }, 'Pause')),
    filter('tail', { target }, 'target', 'type,  type:name,  or the id, name or pid of a server'),
    live(signal, async () => {
      if (!isPaused) await poll();
      const rows = lines.map(line => [time(line.time), subject(line), code(line.method), line.sender,
        badge(line.outcome, line.text), duration(line.ms)]);
      return [
        lost > 0 && notice(`${counted(lost, 'line')} lost, because methods end faster than the page reads.`, 'warn'),
        resumedAt && notice(['The tail was interrupted until ', time(resumedAt), ', so lines may be missing.'], 'warn'),
        silent.length > 0 && notice(`The methods of these nodes are not shown: ${silent.join(', ')}`, 'warn'),
        card(null, table(['Time', 'Actor', 'Method', 'Sender', 'Outcome', 'Duration'], rows, 'Waiting for methods…')),
      ];
    }, { every: 500, maxRest: 2000 }),
  ];
}
