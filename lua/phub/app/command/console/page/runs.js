// Running and suspended methods and tasks: the list of suspended ones, and the journal of one as a timeline.
import { ask, session } from './api.js';
import { abandon } from './changes.js';
import { card, childLink, code, counted, due, duration, empty, h, heading, link, muted, notice, number, offsetOf,
  pager, runLink, stateBadge, table, time, withCommands } from './dom.js';
import { live } from './live.js';
import { cutMark, excerpt, value } from './values.js';

function failure(cause, error) {
  return h('div.notice.bad', {}, cause && h('b', {}, cause.name, cause.place && [' at ', code(cause.place)]),
    h('pre', {}, error.replace(`${cause?.place}: `, '')));
}

export function whereabouts({ holder, waiting, text, is_hindered: isHindered }) {
  if (isHindered) return notice(withCommands(`It ${text}`), 'warn');
  if (waiting === 'asleep') return h('p.bar', {}, stateBadge('asleep'), muted(holder ? `on ${holder.node}` : 'in the database'));
  return h('p.bar', {}, stateBadge(holder.once?.suspended ? 'suspended' : 'awake'),
    muted(`on ${holder.node}`, holder.mailbox && !holder.once?.run?.task && `, with ${counted(holder.mailbox, 'queued message')}`));
}

const YEAR_10000_MS = 253402300800000;
const until = ms => (ms >= YEAR_10000_MS ? 'further notice' : due(ms));

function activity({ step, limit, retries_in: retry, waits_for: call, obstacle, run }) {
  if (obstacle) return `Repeats its SQL transaction: ${obstacle}`;
  if (limit) return `Has waited ${duration(limit.ms)} for the limit ${limit.name}`;
  if (retry != null) return `Repeats its request in ${duration(retry)}`;
  if (call) return ['Waits for the reply of ', childLink(call.child, call.hub)];
  if (step) return `Has been in this step for ${duration(step.ms)}`;
  if (run?.wait?.problem) return `Cannot read its owner: ${run.wait.problem}`;
  if (run?.wait) return ['Waits for ', excerpt(run.wait), ' until ', until(run.due)];
  return run?.due ? ['Sleeps until ', until(run.due)] : 'Running';
}

// The text, in which the child's id is a link.
function linked({ text, is_cut: isCut }, child, hub) {
  const at = child ? text.indexOf(child) : -1;
  if (at < 0) return [value(text), child && [' ', code(childLink(child, hub))], cutMark(isCut)];
  return [value(text.slice(0, at)), code(childLink(child, hub)), value(text.slice(at + child.length)), cutMark(isCut)];
}

function timeline(once) {
  const { suspended, run } = once;
  const item = (state, kind, at, ...content) =>
    h(`li.${state}`, {}, muted(kind), h('div', {}, content), at && muted(time(at)));
  return h('ol.timeline', {},
    item('done', 'began', run.began, linked({ ...run, text: run.message }, run.task?.owner)),
    run.omitted && item('done', '…', null, muted(`${number(run.omitted)} entries are not shown`)),
    run.journal.map(entry => item(entry.state, entry.kind, entry.at, linked(entry, entry.child, entry.hub))),
    suspended
      ? item('failed', 'error', null, failure(run.cause, suspended.error),
        muted(`${counted(suspended.attempts, 'attempt')} so far. Deploy a fix, or abandon the run.`))
      : item('pending', 'now', null, activity(once)));
}

// Null if the child is idle.
export function runCard(hub, id, why) {
  const once = why.holder?.once ?? {};
  const { suspended, running, failing_casts: casts } = once;
  if (!suspended && !running && !casts) return null;
  const button = run => session.canWrite && run?.id &&
    h('button.danger', { onclick: () => abandon(hub, id, run) }, 'Abandon');
  const ofCasts = why.runs.filter(run => run.kind === 'cast');
  const title = suspended ? 'Suspended run' : 'Run in progress';
  return [
    (suspended || running) && card([title, button(why.runs.find(run => run.kind !== 'cast'))], timeline(once)),
    casts && card('Failing casts', h('ul.problems.casts', {}, casts.map((cast, i) => h('li', {}, h('div', {},
      h('p', {}, excerpt({ ...cast, text: cast.message }), ' to ', childLink(cast.child, cast.hub),
        muted(`, ${counted(cast.attempts, 'attempt')}`)),
      h('pre.bad', {}, cast.error), muted('Later messages to that target wait. Deploy a fix, or abandon the cast.')),
    button(ofCasts[i]))))),
  ];
}

export function run({ id = '', hub = 'actors' }, signal) {
  return live(signal, async () => {
    const why = await ask('why', { hub, id }, signal);
    const task = why.holder?.once?.run?.task;
    return [heading(task ? `Task ${task.name}` : 'Run', muted(task ? id : childLink(id, hub))), why && whereabouts(why),
      runCard(hub, id, why) ?? card(null, empty('Nothing is running here. A journal is kept only until its run ends.'))];
  }, { every: 1000 });
}

export function suspended(params, signal) {
  const { cause = '' } = params;
  return live(signal, async () => {
    const page = await ask('suspended', { cause, offset: offsetOf(params) }, signal);
    const first = cause ? page.items[0] : null;
    const rows = page.items.map(run => [runLink(run.id, run.hub, run.cause?.name), childLink(run.owner ?? run.id, run.hub),
      run.node, run.attempts, run.error === first?.error ? muted('as above') : code(run.error.split('\n')[0])]);
    return [
      heading('Suspended', muted(counted(page.total, 'run'), cause && [' with this cause. ', link('suspended', {}, 'Show all')])),
      page.silent?.length > 0 && notice(`The runs of these nodes are missing: ${page.silent.join(', ')}`, 'warn'),
      first && failure(first.cause, first.error),
      card(null, table(['Run', 'Actor', 'Node', 'Attempts', 'Error'], rows, 'No run is suspended.')),
      pager('suspended', params, page),
    ];
  }, { every: 2000 });
}
