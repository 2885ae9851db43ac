// Plots of rates, errors and latency. Nodes keep only counters, so the points are differences between the page's samples.
import { card, duration, empty, h, number, sum, update } from './dom.js';

const KEPT_MS = 15 * 60000;
const MIN_SHOWN_MS = 60000;
const GAP_MS = 30000; // samples that are further apart are not joined

// Dygraphs writes its labels with innerHTML. The content security policy passes them through here, where they become text.
window.trustedTypes?.createPolicy('default', { createHTML: text => text.replaceAll('<', '&lt;') });
// Its legend needs inline styles, which the policy forbids.
if (window.Dygraph) Dygraph.PLUGINS = [Dygraph.Plugins.Axes, Dygraph.Plugins.Grid];

const PLOTS = [
  { title: 'Methods per second', format: number, series: { all: 'accent' } },
  { title: 'Errors per second', format: number, series: { refused: 'warn', failed: 'bad' } },
  { title: 'Latency', format: duration, series: { p50: 'accent', p99: 'warn' } },
];

let points = [];
let previous = {};

const isTask = ({ method }) => method.startsWith('tasks.'); // may last for days, which is no latency
export const failures = ({ outcomes }) => outcomes.failed + outcomes.suspended;

// In ms, interpolated within its bucket. Beyond the last bound, it is that bound.
function quantile(buckets, bounds, share) {
  let rank = share * sum(buckets);
  if (!rank) return null;
  for (const [i, upper] of bounds.entries()) {
    const lower = bounds[i - 1] ?? 0;
    if (rank <= buckets[i]) return 1000 * (lower + (upper - lower) * rank / buckets[i]);
    rank -= buckets[i];
  }
  return 1000 * bounds.at(-1);
}

// Null unless a node has answered twice without a restart in between.
function difference(before, after) {
  const bounds = Object.values(after).flatMap(node => node.methods ?? [])[0]?.durations.bounds ?? [];
  const buckets = Array(bounds.length + 1).fill(0);
  let point = null;
  for (const [name, node] of Object.entries(after)) {
    const old = before[name];
    if (!node.methods || old?.incarnation !== node.incarnation || node.at <= old.at) continue;
    const growth = read => sum(node.methods.map(read)) - sum(old.methods.map(read));
    const seconds = (node.at - old.at) / 1000;
    point ??= { all: 0, failed: 0, refused: 0 };
    point.all += growth(method => sum(Object.values(method.outcomes))) / seconds;
    point.failed += growth(failures) / seconds;
    point.refused += growth(method => method.outcomes.refused) / seconds;
    buckets.forEach((_, i) => { buckets[i] += growth(method => (isTask(method) ? 0 : method.durations.buckets[i])); });
  }
  return point && { ...point, p50: quantile(buckets, bounds, 0.5), p99: quantile(buckets, bounds, 0.99) };
}

function record(counters) {
  const now = Date.now();
  const isJoined = now - points.at(-1)?.time < GAP_MS;
  points = points.filter(point => point.time > now - KEPT_MS);
  points.push({ time: now, ...(isJoined && difference(previous, counters)) });
  previous = counters;
}

function plot({ title, format, series }, signal) {
  const names = Object.keys(series);
  const legend = h('p.legend');
  const area = h('div.plot', {}, !window.Dygraph && empty('Install libjs-dygraphs to see this plot.'));
  const showLegend = point => update(legend, names.map(name =>
    h('span', {}, h(`b.${series[name]}`, {}, point[name] == null ? '–' : format(point[name])), names[1] && ` ${name}`)));
  let graph;
  signal.addEventListener('abort', () => graph?.destroy());

  function draw() {
    const last = points.at(-1);
    showLegend(last);
    if (!window.Dygraph) return;
    const colour = name => getComputedStyle(area).getPropertyValue(`--${name}`).trim();
    const file = points.map(point => [new Date(point.time), ...names.map(name => point[name] ?? null)]);
    graph ??= new Dygraph(area, file, {
      labels: ['time', ...names], includeZero: true, fillGraph: true,
      strokeWidth: 2, interactionModel: {}, axisLabelFontSize: 11,
      axes: { x: { drawGrid: false, pixelsPerLabel: 80 }, y: { axisLabelFormatter: n => format(n), axisLabelWidth: 44 } },
      highlightCallback: (_event, _x, _points, row) => showLegend(points[row]),
      unhighlightCallback: () => showLegend(points.at(-1)),
    });
    graph.updateOptions({
      file, colors: Object.values(series).map(colour), gridLineColor: colour('muted'), axisLineColor: colour('muted'),
      gridLineWidth: 0.15, dateWindow: [Math.min(points[0].time, last.time - MIN_SHOWN_MS), last.time],
    });
  }
  return { element: card(title, legend, area), draw };
}

export function plots(signal) {
  const all = PLOTS.map(options => plot(options, signal));
  function add(counters) {
    record(counters);
    for (const { draw } of all) draw();
  }
  return { element: h('div.columns', {}, all.map(({ element }) => element)), add };
}
