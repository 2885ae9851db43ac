// The methods that end on all nodes. Each request renews the nodes' taps, which expire once the page stops asking.
import { ask, session } from './api.js';
import { badge, card, childLink, code, counted, duration, empty, filter, h, heading, link, muted, notice, table, time, url }
  from './dom.js';
import { live } from './live.js';
import { excerpt } from './values.js';

const MAX_LINES = 200;
const LEASE_MS = 10000; // of a tap

const subject = ({ actor, hub, is_server: isServer }) =>
  (isServer ? [link('process', { target: actor, hub }, actor), hub && h('p.muted', {}, `hub ${hub}`)] : childLink(actor));
const call = ({ method, args }) => code([method, args && ['(', args.map((arg, i) => [i > 0 && ', ', excerpt(arg)]), ')']]);
const outcome = line => [badge(line.outcome), line.error && [' ', code(line.error)], line.result && [' ', excerpt(line.result)]];

export function tail({ target = '', hub = '', messages }, signal) {
  const hasMessages = messages === 'on';
  const reader = crypto.randomUUID();
  let cursors = '';
  let lines = [];
  let lost = 0;
  let silent = [];
  let askedAt;
  let resumedAt;
  let isPaused = false;

  async function poll() {
    const batch = await ask('tail', { reader, target, hub, cursors, has_args: hasMessages }, signal);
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

  const onchange = () => { location.hash = url('tail', { target, hub, messages: !hasMessages && 'on' }); };
  const hasActors = session.types.length > 0;
  const head = [
    heading('Live tail', muted(`the last ${MAX_LINES} ${hasActors ? 'methods' : 'callbacks'}, the newest first`),
      h('label.switch', {}, h('input', { type: 'checkbox', role: 'switch', checked: hasMessages, onchange }), 'Messages and replies'),
      h('button', { onclick }, 'Pause')),
    filter('tail', { target, messages }, { target: `${hasActors ? 'type,  type:name,  or the' : 'The'} id, name or pid of a server` }),
  ];
  if (!target && !hasActors) return [head, card(null, empty('Name a child or another server to see its callbacks.'))];
  return [
    head,
    live(signal, async () => {
      if (!isPaused) await poll();
      const rows = lines.map(line => [time(line.time), subject(line), call(line), h('span.exact.sender', {}, line.sender), outcome(line), duration(line.ms)]);
      return [
        lost > 0 && notice(`${counted(lost, 'line')} lost, because methods end faster than the page reads.`, 'warn'),
        resumedAt && notice(['The tail was interrupted until ', time(resumedAt), ', so lines may be missing.'], 'warn'),
        silent.length > 0 && notice(`The methods of these nodes are not shown: ${silent.join(', ')}`, 'warn'),
        card(null, table(['Time', ...(hasActors ? ['Actor', 'Method'] : ['Server', 'Callback']), 'Sender', 'Outcome', 'Duration'],
          rows, hasActors ? 'Waiting for methods…' : 'Waiting for callbacks…')),
      ];
    }, { every: 500, maxRest: 2000 }),
  ];
}
