// A hub: its nodes with their children, and the moves, restarts and problems as they happen.
import { ask, session } from './api.js';
import { badge, card, childLink, counted, duration, filter, h, heading, link, muted, nodeLabels, notice, number, stateBadge,
  sum, table, tile, time, unlessStale, update, withCommands } from './dom.js';
import { absenceOf, live, nodesThatAre } from './live.js';
import { problems } from './problems.js';

const FRESH_MS = 30000; // for which a child stays marked after its event
const MAX_NAMED = 60; // children of a place. With more, dots stand for them
const SAMPLE = 8;
const MAX_DOTS = 200;
const WAITING = { asleep: 'Asleep', backoff: 'Waiting for a restart', moving: 'Being placed or moved',
  blocked: 'Has blocked its node',
  labels: 'Waiting for a node with their labels', node_down: 'Waiting for a node',
  partitioned: 'Waiting for a quorum', state: 'Waiting for a state' };
const ABSENCES = { lost: 'The other nodes do not reach it.', stopped: 'It was stopped.', gone: 'It is no member now.' };
const CAUSES = { placement: () => 'as the distribution strategy has chosen', request: () => 'on request',
  loss: from => `after ${from} was lost`, stop: from => `because ${from} was stopped`,
  drain: from => `because ${from} was drained`, partition: from => `because ${from} had no quorum`,
  failure: from => `because it has failed on ${from}` };

const kindOf = event => (event.cause === 'loss' ? 'taken over' : event.kind);
const byName = new Intl.Collator('en', { numeric: true }).compare;

// 1, 2, 5, 10, 20...: the smallest number of children for a dot with which the largest place fits.
function dotSize(largest) {
  const least = Math.max(1, largest / MAX_DOTS);
  const power = 10 ** Math.floor(Math.log10(least));
  return power * [1, 2, 5, 10].find(step => power * step >= least);
}

function chip(hub, id, event) {
  const element = childLink(id, hub);
  element.className = `chip ${event ? kindOf(event).replace(' ', '-') : ''}`;
  element.title = event ? `${id}: ${kindOf(event)}` : id;
  return element;
}

function children(map, place, text, perDot) {
  const { count, ids } = place;
  const isFresh = event => event.age_ms < FRESH_MS && !event.is_cut && event.id.includes(text);
  const latest = new Map(map.events.toReversed().map(event => [event.id, event]));
  const fresh = new Map([...latest].filter(([, event]) => isFresh(event) && event.node === place.node));
  const chips = names => h('div.chips', {}, names.map(id => chip(map.hub.id, id, fresh.get(id))));
  const names = ids.toSorted(byName);
  if (count === 0) return muted(text || map.tag ? 'No child matches.' : 'No child runs here.');
  if (count <= MAX_NAMED) return chips(names);
  const preferred = [text, ...[...fresh.keys()].reverse()].filter(id => names.includes(id));
  const sample = [...new Set([...preferred, ...names])].slice(0, SAMPLE);
  return [h('div.dots', { role: 'img', 'aria-label': `${number(count)} children` },
    Array.from({ length: Math.ceil(count / perDot) }, () => h('i'))),
  chips(sample), muted(`and ${number(count - sample.length)} more`)];
}

function places(map, text) {
  const { nodes, missing = [], drained = [], running } = map.hub;
  const perDot = dotSize(Math.max(0, ...map.places.map(place => place.count)));
  const placeOf = node => map.places.find(place => place.node === node) ?? { node, count: 0, ids: [] };
  const box = (tone, title, state, place) => h(`section.card.place.${tone}`, {},
    h('h2', {}, h('span', {}, title), state, h('b', {}, number(place.count))),
    h('div', {}, nodeLabels(map, place.node), tone in ABSENCES ? absence(tone, place.node) : children(map, place, text, perDot)));
  const absence = (state, node) => muted(ABSENCES[state], missing.includes(node) && ' Children wait for its storage.');
  function stateOf(node) {
    if (!nodes.includes(node) && !(node in running)) return absenceOf(node);
    if (session.states[node] === 'silent' || map.silent.includes(node)) return 'silent';
    return drained.includes(node) ? 'drained' : 'up';
  }
  const gone = Object.keys(ABSENCES).flatMap(nodesThatAre).filter(node => map.members.includes(node));
  const names = [...new Set([...nodes, ...Object.keys(running), ...missing, ...gone])].sort(byName);
  const hasDots = map.places.some(place => place.count > MAX_NAMED);
  return [
    h('div.places', {},
      names.map(node => box(stateOf(node), link('processes', { node }, node), stateBadge(stateOf(node)), placeOf(node))),
      map.places.filter(place => place.waiting && place.count > 0)
        .map(place => box(place.waiting === 'asleep' ? 'asleep' : 'waiting', WAITING[place.waiting] ?? place.waiting, null, place))),
    h('p.bar', {}, h('span.chip.moved', {}, 'moved'),
      map.events.some(event => event.cause === 'loss') && h('span.chip.taken-over', {}, 'taken over'),
      h('span.chip.restarted', {}, 'restarted'),
      muted(`in the last ${duration(FRESH_MS)}.`, hasDots && ` A dot is ${perDot === 1 ? 'a child' : `${number(perDot)} children`}.`)),
  ];
}

function totals({ hub, counts: { moves, restarts } }) {
  const waiting = sum(Object.values(hub.waiting));
  return h('div.tiles', {}, tile(hub.nodes.length, hub.nodes[1] ? 'nodes' : 'node'),
    tile(sum(Object.values(hub.running)), 'children running'), hub.asleep && tile(hub.asleep, 'asleep'),
    tile(waiting, 'waiting to start'), tile(moves, moves === 1 ? 'move' : 'moves'),
    tile(restarts, restarts === 1 ? 'restart' : 'restarts'));
}

function placeText({ kind, node, from, cause }) {
  if (!from) return `${kind === 'moved' ? 'to' : 'on'} ${node}`;
  return [`${from} → ${node}`, CAUSES[cause] && h('p.muted', {}, CAUSES[cause](from))];
}

function events({ hub, events: all }, text) {
  const rows = all.filter(event => event.id.includes(text)).map(event => [time(event.time),
    event.is_cut ? `${event.id}…` : childLink(event.id, hub.id), badge(kindOf(event)), placeText(event)]);
  return card('Latest moves and restarts', table(['Time', 'Child', 'Event', 'Where'], rows, 'No child has moved or restarted.'));
}

function waits({ hub, waits: list }) {
  const rows = list.map(({ id, text }) => [childLink(id, hub.id), h('span.exact', {}, withCommands(`It ${text}`))]);
  return rows.length > 0 && card('Why children wait', table(['Child', 'Reason'], rows));
}

export function hub({ hub: id = '', text = '', tag = '' }, signal) {
  const source = muted();
  return [heading(`Hub ${id}`, source), filter('hub', { hub: id, text, tag }, { text: 'Part of a child\'s id', tag: 'Tag' }),
    live(signal, async () => {
      const map = await ask('hub', { hub: id, text, tag }, signal);
      update(source, unlessStale(counted(map.problems.length, 'problem'), 'not current'));
      return [map.gaps.map(gap => notice(`${gap}. Its moves and restarts are not shown.`, 'warn')), totals(map),
        map.problems.length > 0 && problems(map.problems), waits(map), places(map, text), events(map, text)];
    }, { every: 1000, maxRest: 3000 })];
}
