// The list of problems. Each one links to the place that shows its cause.
import { session } from './api.js';
import { badge, card, childLink, code, counted, empty, h, hubLink, link, muted, number, runLink, unlessStale, withCommands }
  from './dom.js';

const ABOUT_RUNS = ['suspended', 'failing_casts', 'hanging', 'ignored_cancel'];
const NAMED = 10; // children of a problem. The others are one click away

// Advice has no text of the program, so all its backticks are markup.
const withCode = text => text.split('`').map((part, i) => (i % 2 ? code(part) : part));

// Outside the hub of actors, only the view of a run has Abandon.
function subjectLink({ kind, hub }, id) {
  const needsRun = ABOUT_RUNS.includes(kind) && hub !== 'actors' && session.application;
  return needsRun ? runLink(id, hub) : childLink(id, hub);
}

function subjects(problem, intro) {
  const { child, children = child ? [child] : [], unlisted } = problem;
  const links = ids => ids.map((id, i) => [i > 0 && ', ', subjectLink(problem, id)]);
  const rest = children.slice(NAMED);
  return children.length > 0 && h('div', {}, muted(intro), links(children.slice(0, NAMED)),
    rest.length > 0 && h('details', {}, h('summary', {}, `${number(rest.length)} more`), links(rest)),
    unlisted && muted(` ${number(unlisted)} more are not listed.`));
}

const footnote = (advice, nodes) => h('p.muted', {}, advice, nodes && ` (Reported by ${nodes.join(', ')})`);
const failures = ({ cause, count }) => h('b', {}, counted(count, cause.what), ` ${cause.name}`);
const placeText = ({ place }) => place && ` at ${place}`;

function group(problem) {
  const { kind, cause, count } = problem;
  const isCast = kind === 'failing_casts';
  const title = isCast
    ? [failures(problem), count === 1 ? ' keeps failing' : ' keep failing', placeText(cause)]
    : link('suspended', { cause: cause.key }, failures(problem), count === 1 ? ' is suspended' : ' are suspended', placeText(cause));
  return [title, h('pre', {}, cause.error), subjects(problem, isCast ? 'Sent by ' : count === 1 ? 'In ' : 'One is in '),
    footnote('Deploy a fix, or abandon it.', problem.nodes)];
}

// A hub's view explains the children that wait.
function single(problem) {
  const { text, hub, waiting, advice, nodes } = problem;
  return [h('p.exact', {}, hub && ['Hub ', hubLink(hub), ': '], waiting ? link('hub', { hub }, text) : withCommands(text)),
    subjects(problem, 'Open '), footnote(withCode(advice), nodes)];
}

function recentError(error) {
  return [h('b', {}, counted(error.count, 'run'), ` of ${error.cause.name}`), error.count === 1 ? ' has failed' : ' have failed',
    placeText(error.cause), h('pre', {}, error.cause.error), subjects(error, 'Last in ')];
}

export function problems(list, errors = []) {
  const items = list.map(problem => h('li', {}, badge(problem.severity), h('div', {},
    problem.cause ? group(problem) : single(problem))));
  const recent = errors.map(error => h('li', {}, badge('recent'), h('div', {}, recentError(error))));
  if (items.length + recent.length > 0) return card('Problems', h('ul.problems', {}, items, recent));
  return card('Problems', empty(unlessStale('Nothing is wrong.', 'Unknown at the moment.')));
}
