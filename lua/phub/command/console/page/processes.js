// The processes of all nodes as a sortable list, and one process with all that `phub inspect` shows.
import { ask } from './api.js';
import { badge, bytes, card, childLink, code, counted, due, duration, empty, filter, h, heading, hubLink, link, muted, notice,
  number, runLink, stateBadge, table, time, url, withCommands } from './dom.js';
import { live } from './live.js';
import { value } from './values.js';

const COLUMNS = { mailbox: 'Unread', received: 'Received', memory: 'Memory', busy: 'CPU' };
const TIES = { links: 'Links', monitors: 'Monitors', monitored_by: 'Monitored by', subscriptions: 'Subscriptions' };

const pidLink = (pid, text = pid) => link('process', { target: pid }, text);
const gapNotices = gaps => gaps.map(gap => notice(gap, 'warn'));

// ---- the list

const subject = row => [row.id ? childLink(row.id, row.hub) : pidLink(row.pid, row.name ?? row.kind),
  (row.id ?? row.name) && muted(` ${row.kind}`), h('div.muted', {}, code(row.pid))];
const doing = row => [badge(row.activity), h('div.muted', {}, code(row.at ?? row.module ?? ''))];

export function processes({ by = 'mailbox', text = '', node = '' }, signal) {
  const sorter = ([key, title]) => link('processes', { by: key, text, node }, title, key === by && ' ↓');
  const source = muted();
  return [heading('Processes', source),
    filter('processes', { by, text, node }, { text: 'Part of a pid, a child\'s id, a name, a hub or a module' }),
    live(signal, async () => {
      const answer = await ask('processes', { by, text, node }, signal);
      const first = answer.rows.length < answer.count ? `the first ${answer.rows.length} of ` : '';
      source.textContent = `${first}${number(answer.count)} on ${node || 'all nodes'}`;
      const rows = answer.rows.map(row => [subject(row), doing(row), number(row.mailbox), number(row.received),
        bytes(row.memory), row.busy === undefined ? muted('–') : `${number(100 * row.busy)} %`]);
      return [gapNotices(answer.gaps),
        card(null, table(['Process', 'Activity', ...Object.entries(COLUMNS).map(sorter)], rows, 'No process matches.'))];
    }, { every: 2000 })];
}

// ---- one process

function rest({ count, items, skip = 0 }) {
  const left = count - skip - items.length;
  return left > 0 && h('p.rest', {}, muted(`and ${number(left)} more`));
}

function listCard(title, list, headings, rowOf, emptyText) {
  if (!list || (!list.count && !emptyText)) return null;
  const rows = list.items.map((item, i) => rowOf(item, (list.skip ?? 0) + i + 1));
  return card([title, muted(number(list.count))], table(headings, rows, emptyText ?? 'There are no more.'), rest(list));
}

function stack({ stack: frames, is_deeper: isDeeper }) {
  const line = frame => h(frame.is_program ? 'div' : 'div.muted', {},
    frame.file ? `${frame.file}:${frame.line}` : '[C]', frame.name && ` in ${frame.name}`);
  return frames.length > 0 && h('pre', {}, frames.map(line), isDeeper && '…');
}

function activity(report) {
  const { call, callback, state } = report.activity;
  return card('Activity',
    h('p.line', {}, badge(state), ` It ${report.doing}. `, call?.child && ['Open ', childLink(call.child, call.hub), '.']),
    report.why && h(report.is_hindered ? 'p.line.warn' : 'p.line', {}, withCommands(`It ${report.why}`)),
    callback && h('p.line', {}, 'It is in ', code(callback), report.sender && `, from ${report.sender}`, '.'), stack(report),
    report.coroutines.items.map(coroutine => [h('p.line', {}, `A coroutine ${coroutine.doing}.`), stack(coroutine)]),
    rest(report.coroutines));
}

function tree(list) {
  return h('ul.tree', {}, list.items.map(child => h('li', {}, child.pid ? pidLink(child.pid, child.id) : child.id, ' ',
    !child.pid && badge('warning', child.is_restarting ? 'restarting' : 'not running'), ' ',
    badge(child.restarts ? 'restarted' : 'plain', counted(child.restarts, 'restart')), ' ',
    muted([child.kind, child.restart].filter(Boolean).join(', ')), child.children && tree(child.children))), rest(list));
}

function ties(report) {
  const item = (name, text) => {
    const pid = name !== 'subscriptions' && text.match(/^<\S+>/)?.[0];
    return h('p.line', {}, pid ? pidLink(pid, text) : text);
  };
  return h('div.columns', {}, Object.entries(TIES).map(([name, title]) => report[name] &&
    card(title, report[name].count ? report[name].items.map(text => item(name, text)) : empty('None.'), rest(report[name]))));
}

const savedTimer = timer => [value(timer.name), [due(timer.due), timer.every && muted(`, then every ${duration(timer.every)}`)]];

function faults({ hub, faults: found, log = [] }) {
  const serious = log.filter(line => ['error', 'warn'].includes(line.level));
  return card(['Failures', muted('in hub ', hubLink(hub))],
    h('p.line', {}, found.worker ? ['Its worker ', code(found.worker)] : 'It',
      ` has failed ${counted(found.count, 'time')} lately, last at `, time(found.time), ` on ${found.node}.`),
    found.error && h('div.notice.bad', {}, found.place && h('b', {}, found.place),
      h('pre', {}, found.error.replace(`${found.place}: `, ''))),
    serious.map(line => h('pre', {}, muted(time(Date.parse(line.time)), ` ${line.node} `), line.message)),
    h('p.line.muted', {}, 'Deploy a fix, or stop the child with ', code('phub stop ID'), '. ', code('phub logs'),
      ' has the tracebacks.'));
}

function resting({ hub, id, why, wakes, is_hindered: isHindered, state_error: stateError }) {
  return [h('p.bar', {}, muted('child ', id, ' of hub ', hubLink(hub))),
    notice([withCommands(`It ${why}`), wakes && [h('br'), 'A timer wakes it at ', time(1000 * wakes)]], isHindered ? 'warn' : 'plain'),
    stateError && card('Saved state', notice(withCommands(`It cannot be read: ${stateError}`)))];
}

function contents(report, params) {
  const more = cut => link('process', { ...params, path: cut.path, skip: cut.skip }, cut.path);
  return [
    report.part && card(code(report.part.path), h('pre', {}, value(report.part.value))),
    report.state && card(report.pid ? 'State' : 'Saved state', h('pre', {}, value(report.state))),
    report.cuts.length > 0 && h('p.bar.cuts', {}, muted('See more of'), report.cuts.map(more)),
    listCard('Unread messages', report.messages, ['', 'Kind', 'Sender', 'Message'],
      (message, index) => [index, message.kind, message.sender, value(message.value)], 'None.'),
    listCard('Timers', report.timers, ['Name or message', 'Due'], timer => [value(timer.name ?? timer.value), timer.due]),
    report.saved_timers?.length > 0 && card('Timers', table(['Name', 'Due'], report.saved_timers.map(savedTimer))),
    report.children && card('Supervised children', tree(report.children)),
    ties(report),
  ];
}

function facts(report) {
  const { info } = report;
  return h('p.bar', {}, stateBadge('running'), pidLink(report.pid), [report.kind, report.module].filter(Boolean).join(' '),
    report.id && muted('child ', report.id, ' of hub ', hubLink(report.hub)),
    report.names.length > 0 && muted(`registered as ${report.names.join(', ')}`),
    muted('since ', time(info.started * 1000), `, with ${duration(info.busy)} of CPU time and `, bytes(info.memory)),
    report.has_journal && runLink(report.id, report.hub, 'Journal'));
}

export function process(params, signal) {
  const { target = '', hub = '', path = '' } = params;
  const skip = Math.max(0, parseInt(params.skip) || 0);
  return [heading(target, path && link('process', { target, hub }, 'Show all'), muted(),
    h('a.button', { href: url('tail', { target, hub }) }, 'Live tail')),
    filter('process', { target, hub, path }, { path: 'A part, such as  state.players["ann"]  or  messages[1]' }),
    live(signal, async () => {
      const { reports, resting: others, gaps, failures = [] } = await ask('inspect', { target, hub, path, skip }, signal);
      const paramsOf = child => ({ target, hub: child.id === target ? child.hub : hub });
      return [gapNotices(gaps), failures.map(faults),
        reports.map(report => [facts(report), !path && activity(report), contents(report, paramsOf(report))]),
        others.map(child => [resting(child), contents(child, paramsOf(child))]),
        reports.length + others.length === 0 && card(null, empty('No child, registered name or living process was found.'))];
    }, { every: 1000 })];
}
