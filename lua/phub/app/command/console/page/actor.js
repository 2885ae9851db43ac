// One actor, read from its committed state.
import { ask, session } from './api.js';
import { callMethod, editState } from './changes.js';
import { badge, card, code, counted, due, duration, empty, h, heading, muted, notice, number, offsetOf, pager, runLink,
  sorted, table, time, url, withCommands } from './dom.js';
import { live } from './live.js';
import { runCard, whereabouts } from './runs.js';
import { excerpt, indent, value } from './values.js';

const TIMERS = 100; // on a page
const NO_STATE = 'This actor has no saved state. It was never called, or it was deleted.';
const NO_STATE_YET = 'This actor has no saved state yet, because its first method has not ended.';

function timers(state, params) {
  const all = sorted(state.timers).sort(([, a], [, b]) => (a.due ?? Infinity) - (b.due ?? Infinity));
  const rows = all.slice(offsetOf(params), offsetOf(params) + TIMERS).map(([name, timer]) =>
    [value(name), [due(timer.due), timer.every && h('p.muted', {}, `every ${duration(timer.every)}`)]]);
  return [card('Timers', table(['Call', 'Due'], rows, 'No timer is set.')),
    pager('actor', params, { total: all.length, size: TIMERS })];
}

function tasks({ list, count } = { list: [], count: 0 }) {
  const rows = list.map(task => [
    runLink(task.id, 'actors', task.index ? `${task.name}, item ${task.index}` : task.name),
    [badge(task.state), task.is_cancelled && badge('cancelled')], task.node]);
  return card(['Tasks', count > list.length && muted(`${list.length} of ${number(count)}`)],
    table(['Task', 'State', 'Node'], rows, 'No task is under way.'));
}

function stateCard(id, state, why) {
  if (!state) return card('State', empty(why.holder?.once?.run ? NO_STATE_YET : NO_STATE));
  if (state instanceof Error) return card('State', notice(withCommands(state.message)));
  const edit = session.canWrite && h('button', { onclick: () => editState(id, state) }, 'Edit');
  return card(['State', muted(`version ${state.version}`), edit], h('pre.state', {}, value(indent(state.text))));
}

// When the state cannot be read, `why` still says what the actor waits for.
async function stateTab(params, signal) {
  const { id } = params;
  const [state, why] = await Promise.all([
    ask('state', { id }, signal).catch(error => error), ask('why', { hub: 'actors', id }, signal)]);
  return [
    h('div', {}, why && [whereabouts(why), runCard('actors', id, why)]),
    h('div.columns', {}, stateCard(id, state, why), h('div', {}, state.timers && timers(state, params), tasks(why.tasks))),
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
    card(null, table(['Key', 'Value'], page.items.map(row => [value(row.key), value(row.value)]), 'There are no rows here.')),
    pager('actor', params, page),
  ];
}

function changes(entry) {
  return [
    sorted(entry.changes).map(([field, change]) => h('p', {},
      code([field, ' ', change.old && h('del', {}, excerpt(change.old)), ' ', change.new && h('ins', {}, excerpt(change.new))]))),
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
    [time(entry.time), code(entry.method), entry.sender, [badge(entry.outcome), entry.reason && [' ', excerpt(entry.reason)]],
      changes(entry)]);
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
