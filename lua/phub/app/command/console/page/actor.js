// One actor, read from its committed state.
import { ask, live, session } from './api.js';
import { callMethod, editState } from './changes.js';
import { badge, card, code, counted, due, duration, empty, h, heading, indent, json, muted, notice, number, offsetOf,
  pager, runLink, sorted, table, time, url } from './dom.js';
import { runCard, whereabouts } from './runs.js';

const MAX_TIMERS = 100;
const NO_STATE = 'This actor has no saved state. It was never called, or it was deleted.';

function timers(state) {
  const all = sorted(state.timers).sort(([, a], [, b]) => (a.due ?? Infinity) - (b.due ?? Infinity));
  const rows = all.slice(0, MAX_TIMERS).map(([name, timer]) =>
    [code(name), [due(timer.due), timer.every && h('p.muted', {}, `every ${duration(timer.every)}`)]]);
  return card(['Timers', all[MAX_TIMERS] && muted(`the next ${MAX_TIMERS} of ${number(all.length)}`)],
    table(['Call', 'Due'], rows, 'No timer is set.'));
}

function tasks({ list, count } = { list: [], count: 0 }) {
  const rows = list.map(task => [
    runLink(task.id, 'actors', task.index ? `${task.name}, item ${task.index}` : task.name),
    [badge(task.state), task.is_cancelled && badge('cancelled')], task.node]);
  return card(['Tasks', count > list.length && muted(`${list.length} of ${number(count)}`)],
    table(['Task', 'State', 'Node'], rows, 'No task is under way.'));
}

function stateCard(id, state) {
  if (!state) return card('State', empty(NO_STATE));
  if (state instanceof Error) return card('State', notice(state.message));
  const edit = session.canWrite && h('button', { onclick: () => editState(id, state) }, 'Edit');
  return card(['State', muted(`version ${state.version}`), edit], h('pre.state', {}, json(indent(state.text))));
}

// When the state cannot be read, `why` still says what the actor waits for.
async function stateTab({ id }, signal) {
  const [state, why] = await Promise.all([
    ask('state', { id }, signal).catch(error => error), ask('why', { hub: 'actors', id }, signal)]);
  return [
    h('div', {}, why && [whereabouts(why), runCard('actors', id, why)]),
    h('div.columns', {}, stateCard(id, state), h('div', {}, state.timers && timers(state), tasks(why.tasks))),
  ];
}

async function rowsTab(params, signal) {
  const { id } = params;
  const collections = sorted((await ask('state', { id }, signal)).collections);
  if (!collections.length) return card(null, empty('This actor has no rows.'));
  const collection = params.collection ?? collections[0][0];
  const page = await ask('rows', { id, collection, offset: offsetOf(params) }, signal);
  return [
    h('p.bar', {}, collections.map(([name, tally]) => h('a.button', {
      href: url('actor', { id, tab: 'rows', collection: name }), 'aria-current': name === collection && 'true',
    }, name, ' ', muted(number(tally.count))))),
    card(null, table(['Key', 'Value'], page.items.map(row => [json(row.key), json(row.value)]), 'There are no rows here.')),
    pager('actor', params, page),
  ];
}

function changes(entry) {
  return [
    sorted(entry.changes).map(([field, change]) => h('p', {},
      code([field, ' ', change.old && h('del', {}, change.old), ' ', change.new && h('ins', {}, change.new)]))),
    sorted(entry.rows).map(([name, count]) => h('p', {}, code(name), ' ', muted(counted(count, 'row')))),
    entry.omitted && muted(`${counted(entry.omitted, 'field')} not recorded`),
  ];
}

async function historyTab(params, signal) {
  let page;
  try {
    page = await ask('history', { id: params.id, offset: offsetOf(params) }, signal);
  } catch (error) {
    if (!['invalid_argument', 'no_child'].includes(error.code)) throw error;
    return card(null, empty(error.message));
  }
  const rows = page.items.map(entry =>
    [time(entry.time), code(entry.method), entry.sender, badge(entry.outcome, entry.text), changes(entry)]);
  return [card(null, table(['Time', 'Method', 'Sender', 'Outcome', 'Changes'], rows, 'No change is recorded yet.')),
    pager('actor', params, page)];
}

// Rows and history need all records of the actor, so they are read once.
const TABS = [
  { title: 'State', load: stateTab, every: 1000 },
  { name: 'rows', title: 'Rows', load: rowsTab },
  { name: 'history', title: 'History', load: historyTab },
];

export function actor(params, signal) {
  const { id = '' } = params;
  const type = session.types.find(({ name }) => id.startsWith(`${name}:`));
  const current = TABS.find(tab => tab.name === params.tab) ?? TABS[0];
  const canCall = session.canWrite && type?.methods.length > 0;
  return [
    heading(id, muted(!type && 'The code declares no such type.'),
      h('a.button', { href: url('tail', { target: id }) }, 'Live tail'),
      h('a.button', { href: url('process', { target: id, hub: 'actors' }) }, 'Inspect'),
      canCall && h('button.primary', { onclick: () => callMethod(id, type.methods) }, 'Call a method')),
    h('p.tabs', {}, TABS.map(tab =>
      h('a', { href: url('actor', { id, tab: tab.name }), 'aria-current': tab === current && 'page' }, tab.title))),
    live(signal, () => current.load(params, signal), { every: current.every }),
  ];
}
