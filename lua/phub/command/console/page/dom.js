// Elements and the parts that views share. Strings always become text nodes: nothing here parses HTML.

const present = children => children.flat(Infinity).filter(child => child != null && child !== false);

// h('a.button', { href }, 'text'). Attributes that begin with "on" are handlers.
export function h(selector, attributes = {}, ...children) {
  const [tag, ...classes] = selector.split('.');
  const element = document.createElement(tag);
  if (classes.length) element.className = classes.join(' ');
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) element[name] = value;
    else if (value != null && value !== false) element.setAttribute(name, value);
  }
  for (const child of present(children)) element.append(child);
  return element;
}

function patch(old, fresh) {
  const olds = [...old.childNodes];
  const freshes = [...fresh.childNodes];
  freshes.forEach((node, i) => {
    if (!olds[i]) return old.append(node);
    if (olds[i].open && node.matches?.('details')) node.open = true;
    if (!olds[i].cloneNode().isEqualNode(node.cloneNode())) return olds[i].replaceWith(node);
    olds[i].onclick = node.onclick;
    patch(olds[i], node);
  });
  for (const node of olds.slice(freshes.length)) node.remove();
}

let unfocused; // the identity of a control that was removed while it had the focus
addEventListener('hashchange', () => { unfocused = undefined; });

const identity = control => JSON.stringify([control.tagName, control.name, control.type, control.getAttribute('href'),
  control.textContent, control.closest('tr')?.querySelector('time')?.textContent, Boolean(control.closest('.card'))]);

// If `change` removes the control that has the focus, an equal one gets it, also after a later change.
export function keepingFocus(change) {
  const before = document.activeElement;
  const known = before.matches('a, button, input, summary') && identity(before);
  change();
  if (known && !before.isConnected) unfocused = known;
  if (!document.activeElement.matches('body, main')) unfocused = undefined;
  if (!unfocused) return;
  const controls = [...document.querySelectorAll('main :is(a, button, input, summary), nav a')];
  controls.find(control => identity(control) === unfocused)?.focus({ preventScroll: true });
}

// Replaces only what differs, so that a refresh keeps the selection.
export const update = (element, ...children) => keepingFocus(() => patch(element, h('div', {}, children)));

export function url(view, params = {}) {
  const query = String(new URLSearchParams(Object.entries(params).filter(([, value]) => value)));
  return `#/${view}${query && '?'}${query}`;
}

export const link = (view, params, ...text) => h('a', { href: url(view, params) }, text);
export const hubLink = hub => link('hub', { hub }, hub);
export const runLink = (id, hub, text = id) => link('run', { id, hub: hub !== 'actors' && hub }, text);

// Tasks have only a run to show, and the children of other hubs a process.
export function childLink(id, hub = 'actors') {
  if (hub !== 'actors') return link('process', { target: id, hub }, id);
  return id.startsWith('_') ? runLink(id, hub) : link('actor', { id }, id);
}

export const notice = (text, tone = 'bad') => h(`p.notice.${tone}`, {}, text);
export const empty = text => h('p.empty', {}, text);
export const muted = (...text) => h('span.muted', {}, text);
export const code = text => h('code', {}, text);
// Other backticks may belong to a program's text, and stay.
export const withCommands = text => text.split(/`(phub [^`]+|join)`/).map((part, i) => (i % 2 ? code(part) : part));
export const heading = (title, ...more) => h('header', {}, h('h1', {}, title), more);
export const card = (title, ...content) => h('section.card', {}, title && h('h2', {}, title), content);
export const tile = (count, text) => h('div.card.tile', {}, h('b', {}, number(count ?? 0)), muted(text));

const TONES = { ok: 'good', done: 'good', up: 'good', awake: 'good', running: 'good', refused: 'warn', warning: 'warn',
  pending: 'warn', drained: 'warn', failed: 'bad', suspended: 'bad', critical: 'bad', silent: 'bad', down: 'bad',
  lost: 'bad', stopped: 'warn', 'taken over': 'bad', moved: 'accent', restarted: 'warn', computing: 'accent', calling: 'warn', killed: 'bad' };
export const badge = (kind, text = kind) => h(`span.badge.${TONES[kind] ?? 'plain'}`, {}, text);

// A claim that holds only while the view is current. The style sheet shows one of the two.
export const unlessStale = (claim, doubt) => [h('span.if-current', {}, claim), h('span.if-stale', {}, doubt)];
export const stateBadge = (state, text) => unlessStale(badge(state, text), badge('unknown'));

export function table(headings, rows, emptyText) {
  if (!rows.length) return empty(emptyText);
  return h('div.scroll', {}, h('table', {},
    h('thead', {}, h('tr', {}, headings.map(text => h('th', { scope: 'col' }, text)))),
    h('tbody', {}, rows.map(cells => h('tr', {}, cells.map(cell => h('td', {}, cell)))))));
}

export const offsetOf = params => Math.max(0, parseInt(params.offset) || 0);

export function pager(view, params, { total, size }) {
  const offset = offsetOf(params);
  if (total <= size && !offset) return null;
  const button = (text, to) => h('a.button', { href: url(view, { ...params, offset: to }) }, text);
  const end = Math.min(offset + size, total);
  return h('footer', {}, muted(`${number(Math.min(offset + 1, total))} to ${number(end)} of ${number(total)}`),
    offset > 0 && [button('First', 0), button('Previous', Math.max(0, offset - size))],
    end < total && [button('Next', end), button('Last', Math.floor((total - 1) / size) * size)]);
}

// A form whose fields become parameters of the view's URL. `fields` has the placeholder of each.
export function filter(view, params, fields) {
  const inputs = Object.entries(fields).map(([name, placeholder]) =>
    h('input', { name, value: params[name], placeholder, 'aria-label': `Filter by ${name}`, spellcheck: 'false' }));
  const onsubmit = () => {
    location.hash = url(view, { ...params, ...Object.fromEntries(inputs.map(input => [input.name, input.value.trim()])) });
  };
  return h('form.filter', { onsubmit }, inputs, h('button', {}, 'Filter'));
}

// Of a status or a hub's map. A node of 0.10.0 reports only zones.
export function nodeLabels({ labels, zones }, node) {
  const own = labels?.[node] ?? (zones?.[node] && { zone: zones[node] });
  return own && h('div.labels', {}, sorted(own).map(([name, text]) => badge('label', `${name}=${text}`)));
}

// ---- values

export const number = n => n.toLocaleString('en', { maximumFractionDigits: n < 10 ? 2 : 0 });
export const counted = (n, noun) => `${number(n)} ${noun}${n === 1 ? '' : 's'}`;
export const sum = numbers => numbers.reduce((a, b) => a + b, 0);
export const sorted = object => Object.entries(object ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
export const time = ms => h('time', {}, new Date(ms).toLocaleString('sv')); // local time, in the order of ISO 8601

export function bytes(count) {
  if (!count) return muted('–');
  return count < 2 ** 20 ? `${number(count / 1024)}\u00a0KiB` : `${number(count / 2 ** 20)}\u00a0MiB`;
}

export function duration(ms) {
  const [size, unit] = [[864e5, 'd'], [36e5, 'h'], [6e4, 'min'], [1e3, 's']].find(([size]) => ms >= size) ?? [1, 'ms'];
  return `${number(ms / size)} ${unit}`;
}

export function due(ms) {
  if (ms == null) return 'never';
  const left = ms - Date.now();
  return [time(ms), ' ', muted(left < 0 ? `${duration(-left)} ago` : `in ${duration(left)}`)];
}
