// The cluster at a glance.
import { ask, session } from './api.js';
import { card, counted, h, heading, hubLink, muted, nodeLabels, number, stateBadge, sum, table, tile, unlessStale, update }
  from './dom.js';
import { absenceOf, live } from './live.js';
import { problems } from './problems.js';

const hasActors = () => session.types.length > 0;

function totals({ hubs, nodes, tasks }) {
  const asleep = sum(hubs.map(hub => hub.asleep ?? 0)); // sleepers in PostgreSQL are not counted
  const waiting = sum(hubs.flatMap(hub => Object.values(hub.waiting)));
  return h('div.tiles', {}, tile(nodes.length, nodes[1] ? 'nodes' : 'node'),
    tile(sum(hubs.flatMap(hub => Object.values(hub.running))), 'children awake'),
    asleep > 0 && tile(asleep, 'asleep'), waiting > 0 && tile(waiting, 'waiting to start'),
    hasActors() && [tile(tasks?.running, 'tasks running'), tile(tasks?.waiting, 'tasks waiting'),
      tile(tasks?.suspended, 'tasks suspended')]);
}

function nodes(status, counters) {
  const listed = field => status.hubs.flatMap(hub => hub[field] ?? []);
  function stateOf(name) {
    const error = counters[name]?.error;
    if (!status.nodes.includes(name)) return stateBadge(absenceOf(name));
    if (error === 'not_supported') return stateBadge('up', 'up, without figures');
    if (error) return stateBadge('silent');
    return stateBadge(listed('drained').includes(name) ? 'drained' : 'up');
  }
  const rows = [...new Set([...status.nodes, ...listed('missing'), ...Object.keys(session.states)])].sort().map(name => {
    const { metrics, version } = counters[name] ?? {};
    return [name, stateOf(name), nodeLabels(status, name) ?? muted('none'),
      number(sum(status.hubs.map(hub => hub.running[name] ?? 0))),
      metrics && `${number(metrics.memory_bytes / 2 ** 20)} MiB`, version];
  });
  return card('Nodes', table(['Node', 'State', 'Labels', 'Awake', 'Memory', 'Release'], rows));
}

function hubs(status) {
  const rows = status.hubs.map(hub => [hubLink(hub.id), number(hub.nodes.length),
    number(sum(Object.values(hub.running))), number(hub.asleep ?? 0), number(sum(Object.values(hub.waiting)))]);
  return card('Hubs', table(['Hub', 'Nodes', 'Running', 'Asleep', 'Waiting'], rows, 'No node runs a hub.'));
}

export function overview(_, signal) {
  const graphs = hasActors() ? session.application.plots(signal) : null;
  const source = muted();
  const details = h('div');
  const summary = live(signal, async () => {
    const { status, counters } = await ask('overview', {}, signal);
    graphs?.add(counters);
    const list = status.problems;
    update(source, unlessStale(`${counted(list.length, 'problem')}, as seen by ${status.node}`, 'not current'));
    update(details, nodes(status, counters), hubs(status), hasActors() && session.application.cards(counters));
    return [totals(status), problems(list, status.errors)];
  }, { every: 2000 });
  return [heading('Overview', source), summary, graphs?.element, details];
}
