// What the application layer adds to the page: its views, and the graphs and cards of the overview.
import { actor } from './actor.js';
import { actors } from './actors.js';
import { card, code, duration, muted, number, sorted, sum, table } from './dom.js';
import { failures, plots } from './plots.js';
import { run, suspended } from './runs.js';

// The entries of all nodes' lists, grouped by name.
function grouped(counters, list, nameOf) {
  const groups = Object.create(null);
  for (const entry of Object.values(counters).flatMap(node => node[list] ?? [])) (groups[nameOf(entry)] ??= []).push(entry);
  return sorted(groups);
}

function limits(counters) {
  const rows = grouped(counters, 'limits', limit => limit.name).map(([name, parts]) => {
    const { interval, concurrent } = parts[0];
    const rate = interval > 1000 ? `1 in ${duration(interval)}` : `${number(1000 / interval)} per second`;
    return [name, interval ? rate : muted('any'), concurrent ?? muted('any'),
      number(sum(parts.map(part => part.waiting))), duration(Math.max(...parts.map(part => part.longest_ms)))];
  });
  return card('Limits', table(['Limit', 'Rate', 'Concurrent', 'Waiting', 'Longest wait'], rows, 'No limit is declared.'));
}

function methods(counters) {
  const rows = grouped(counters, 'methods', entry => `${entry.type}.${entry.method}`).map(([name, parts]) => {
    const total = read => sum(parts.map(read));
    const mean = 1000 * total(part => part.durations.sum) / total(part => part.durations.count);
    return [code(name), number(total(part => part.outcomes.ok)), number(total(part => part.outcomes.refused)),
      number(total(failures)), duration(mean || 0)];
  });
  return card('Methods since each node started',
    table(['Method', 'Succeeded', 'Refused', 'Failed', 'Mean time'], rows, 'No method has run yet.'));
}

export const views = { suspended, actors, actor, run };
export const cards = counters => [limits(counters), methods(counters)];
export { plots };
