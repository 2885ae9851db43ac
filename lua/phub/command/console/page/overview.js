// The cluster at a glance.
import { ask, live, session } from './api.js';
import { badge, card, childLink, code, counted, empty, h, heading, link, muted, number, sum, table, tile, update }
  from './dom.js';

const hasActors = () => session.types.length > 0;
const withCode = text => text.split('`').map((part, i) => (i % 2 ? code(part) : part));

function suspension({ cause, count, nodes }) {
  return [
    link('suspended', { cause: cause.key }, h('b', {}, counted(count, cause.what), ` ${cause.name}`),
      count === 1 ? ' is suspended' : ' are suspended', cause.place && ` at ${cause.place}`),
    h('pre', {}, cause.error), nodes && muted(`On ${nodes.join(', ')}`),
  ];
}

function otherProblem({ text, child, hub, advice, nodes }) {
  return [text, ' ', child && childLink(child, hub),
    h('p.muted', {}, withCode(advice), nodes && ` On ${nodes.join(', ')}.`)];
}

export function problems(status) {
  const items = status.problems.map(problem => h('li', {}, badge(problem.severity), h('div', {},
    problem.cause ? suspension(problem) : otherProblem(problem))));
  const errors = (status.errors ?? []).map(error => h('li', {}, badge('recent'), h('div', {}, error.text,
    h('p', {}, childLink(error.child)))));
  return card('Problems', items.length + errors.length ? h('ul.problems', {}, items, errors) : empty('Nothing is wrong.'));
}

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
    if (!status.nodes.includes(name)) return badge('down');
    if (error === 'not_supported') return badge('up', 'up, without figures');
    if (error) return badge('silent');
    return badge(listed('drained').includes(name) ? 'drained' : 'up');
  }
  const rows = [...new Set([...status.nodes, ...listed('missing')])].map(name => {
    const { metrics, version } = counters[name] ?? {};
    return [name, stateOf(name), status.zones?.[name] ?? muted('none'),
      number(sum(status.hubs.map(hub => hub.running[name] ?? 0))),
      metrics && `${number(metrics.memory_bytes / 2 ** 20)} MiB`, version];
  });
  return card('Nodes', table(['Node', 'State', 'Zone', 'Awake', 'Memory', 'Release'], rows));
}

function hubs(status) {
  const rows = status.hubs.map(hub => [link('hub', { hub: hub.id }, hub.id), number(hub.nodes.length),
    number(sum(Object.values(hub.running))), number(hub.asleep ?? 0), number(sum(Object.values(hub.waiting)))]);
  return card('Hubs', table(['Hub', 'Nodes', 'Running', 'Asleep', 'Waiting'], rows, `${status.node} runs no hub.`));
}

export function overview(_, signal) {
  const graphs = hasActors() ? session.application.plots(signal) : null;
  const source = muted();
  const details = h('div');
  const summary = live(signal, async () => {
    const { status, counters } = await ask('overview', {}, signal);
    graphs?.add(counters);
    update(source, `${counted(status.problems.length, 'problem')}, as seen by ${status.node}`);
    update(details, nodes(status, counters), hubs(status), hasActors() && session.application.cards(counters));
    return [totals(status), problems(status)];
  }, { every: 2000 });
  return [heading('Overview', source), summary, graphs?.element, details];
}
