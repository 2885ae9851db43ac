// The list of problems. Each one links to the place that shows its cause.
import { session } from './api.js';
import { badge, card, childLink, code, counted, empty, h, hubLink, link, muted, runLink, unlessStale } from './dom.js';

const ABOUT_RUNS = ['suspended', 'failing_casts', 'hanging', 'ignored_cancel'];

const withCode = text => text.split('`').map((part, i) => (i % 2 ? code(part) : part));

// Outside the hub of actors, only the view of a run has Abandon.
function subjectLink({ kind, child, hub }) {
  const needsRun = ABOUT_RUNS.includes(kind) && hub !== 'actors' && session.application;
  return needsRun ? runLink(child, hub) : childLink(child, hub);
}

const whereText = ({ nodes }) => nodes && `On ${nodes.join(', ')}. `;

function group(problem) {
  const { kind, cause, count, child } = problem;
  const name = h('b', {}, counted(count, cause.what), ` ${cause.name}`);
  const place = cause.place && ` at ${cause.place}`;
  const isCast = kind === 'failing_casts';
  const title = isCast
    ? [name, count === 1 ? ' keeps failing' : ' keep failing', place]
    : link('suspended', { cause: cause.key }, name, count === 1 ? ' is suspended' : ' are suspended', place);
  const example = (isCast ? ['Sent by ', 'One sender is '] : ['In ', 'One is in '])[count === 1 ? 0 : 1];
  return [title, h('pre', {}, cause.error),
    h('p.muted', {}, child && [example, subjectLink(problem), '. '], whereText(problem), 'Deploy a fix, or abandon it.')];
}

// A hub's view explains the children that wait.
function single(problem) {
  const { text, child, hub, waiting, advice } = problem;
  return [h('p.exact', {}, hub && ['Hub ', hubLink(hub), ': '], waiting ? link('hub', { hub }, text) : text),
    h('p.muted', {}, child && ['Open ', subjectLink(problem), '. '], whereText(problem), withCode(advice))];
}

export function problems(list, errors = []) {
  const items = list.map(problem => h('li', {}, badge(problem.severity), h('div', {},
    problem.cause ? group(problem) : single(problem))));
  const recent = errors.map(error => h('li', {}, badge('recent'), h('div', {}, h('p.exact', {}, error.text),
    h('p', {}, childLink(error.child)))));
  if (items.length + recent.length > 0) return card('Problems', h('ul.problems', {}, items, recent));
  return card('Problems', empty(unlessStale('Nothing is wrong.', 'Unknown at the moment.')));
}
