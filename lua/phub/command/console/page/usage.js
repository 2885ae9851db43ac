// What takes the CPU time, the memory and the disks of the nodes.
import { ask } from './api.js';
import { bytes as size, card, childLink, heading, muted, notice, number, table } from './dom.js';
import { live } from './live.js';

const PARTS = ['states', 'rows', 'keys', 'journals', 'tasks'];

const silence = ({ silent }) => silent.length > 0 && notice(`No figures from ${silent.join(', ')}.`, 'warn');

function ranking(title, column, answer, valueOf) {
  const rows = answer.rows.map(row => [childLink(row.id, row.hub), valueOf(row), number(row.mailbox), row.node]);
  return card(title, silence(answer), table([answer.rows.some(row => row.hub !== 'actors') ? 'Child' : 'Actor', column, 'Unread', 'Node'], rows, 'None at the moment.'));
}

function breakdown({ node, total, types, connections, rest }) {
  const other = (name, bytes) => [muted(name), size(bytes), ...PARTS.map(() => '')];
  const rows = types.map(group => [group.type ?? `hub ${group.hub}`, size(group.total), ...PARTS.map(part => size(group[part]))]);
  return card(`Memory of ${node}`, table(['Type', 'Total', 'States', 'Rows', 'Keys', 'Journals', 'Tasks'],
    [...rows, other('connections', connections), other('the rest', rest), other('resident', total)]));
}

function stored(answer) {
  const known = bytes => (bytes === undefined ? muted('?') : size(bytes));
  const rows = answer.rows.map(row => [childLink(row.id, row.hub), size(row.total), known(row.keys), known(row.rows)]);
  return card('Largest in the storage', silence(answer), table(['Actor', 'Stored', 'Replies', 'Rows'], rows, 'Nothing is stored.'));
}

export function usage(_, signal) {
  const part = (request, render) => live(signal, async () => render(await ask(request, {}, signal)));
  return [heading('Usage', muted('Reload to measure again')),
    part('busiest', answer => ranking('Busiest', 'CPU', answer, row => `${number(100 * row.busy)} %`)),
    part('memory', answer => [silence(answer), answer.nodes.map(breakdown)]),
    part('largest', answer => ranking('Largest', 'Memory', answer, row => size(row.memory))),
    part('stored', stored)];
}
