// Shows the view that the address names. A view is a function of the URL's parameters and of a signal that ends it.
import { adoptToken, ask, session } from './api.js';
import { empty, h, keepingFocus, update, url } from './dom.js';
import { hub } from './hub.js';
import { frame, live, startPulse } from './live.js';
import { overview } from './overview.js';
import { process, processes } from './processes.js';
import { tail } from './tail.js';
import { usage } from './usage.js';

const VIEWS = new Map(Object.entries({ '': overview, tail, usage, hub, processes, process }));
const main = document.querySelector('main');
const jump = document.querySelector('#jump');
let shown = new AbortController();
let shownName;

function route() {
  const [, name, query] = location.hash.match(/^#?\/?([^?]*)\??(.*)$/);
  return { name, params: Object.fromEntries(new URLSearchParams(query)) };
}

function showNavigation() {
  const { name, params } = route();
  const item = (href, text, isCurrent) => h('a', { href, 'aria-current': isCurrent && 'page' }, text);
  const current = params.type ?? params.id?.split(':')[0];
  const hasActors = session.types.length > 0;
  const views = [['', 'Overview'], hasActors && ['suspended', 'Suspended'], ['tail', 'Live tail'], ['processes', 'Processes'],
    ['usage', 'Usage']].filter(Boolean);
  update(document.querySelector('nav'),
    views.map(([view, text]) => item(url(view), text, view === name)),
    session.hubs.length > 0 && h('h2', {}, 'Hubs'),
    session.hubs.map(id => item(url('hub', { hub: id }), id, id === params.hub && name !== 'run')),
    hasActors && h('h2', {}, 'Actors'),
    session.types.map(type => item(url('actors', { type: type.name }), type.name, type.name === current)));
  jump.elements.actor.placeholder = hasActors ? 'Open type:name  ( / )' : 'Open a child or pid  ( / )';
  update(document.querySelector('#mode'), session.canWrite ? 'Changes are allowed' : 'Read-only');
}

// Null if the application layer is not installed.
async function loadApplication(signal) {
  const script = await ask('script', {}, signal);
  if (!script) return null;
  const application = await import(`./${script}`);
  for (const [name, view] of Object.entries(application.views)) VIEWS.set(name, view);
  return application;
}

async function loadTypes(signal) {
  if (session.application === undefined) session.application = await loadApplication(signal);
  if (session.application) session.types = await ask('types', {}, signal);
}

function show() {
  adoptToken();
  shown.abort();
  shown = new AbortController();
  const { signal } = shown;
  const { name, params } = route();
  document.querySelector('dialog')?.close();
  document.title = `${params.id ?? params.type ?? params.target ?? params.hub ?? (name || 'overview')} · phub console`;
  const content = live(signal, async () => {
    await loadTypes(signal);
    showNavigation();
    return VIEWS.get(name)?.(params, signal) ?? empty('There is no such view.');
  }, { isFrame: true });
  if (name !== shownName) main.focus();
  shownName = name;
  keepingFocus(() => {
    main.replaceChildren(...frame(content));
    main.focus();
  });
}

jump.onsubmit = () => {
  const id = jump.elements.actor.value.trim();
  const isTask = session.types.length > 0 && /^_task\.[^:]+:/.test(id);
  const isOfType = session.types.some(type => type.name === id.split(':')[0]);
  if (isTask) location.hash = url('run', { id });
  else if (isOfType) location.hash = id.includes(':') ? url('actor', { id }) : url('actors', { type: id });
  else location.hash = url('process', { target: id });
  jump.reset();
};
addEventListener('keydown', event => {
  if (event.key !== '/' || event.target.closest('input, textarea, dialog')) return;
  event.preventDefault();
  jump.elements.actor.focus();
});
addEventListener('submit', event => event.preventDefault(), { capture: true });
addEventListener('hashchange', show);
show();
startPulse(() => loadTypes().catch(() => {}).then(showNavigation)); // the banner reports a failure
