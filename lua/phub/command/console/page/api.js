// Requests to the console's server, and the loop that repeats them while somebody looks.
import { h, notice, update } from './dom.js';

const REST = 10; // times the duration of a request, so that an expensive view is refreshed less often
const MAX_REST_MS = 10000;

export const session = { canWrite: false, cluster: undefined, application: undefined, types: [], hubs: [] };

// Takes the token out of the address, so that a view's URL can be shared.
export function adoptToken() {
  const token = location.hash.match(/^#token=(\w+)$/)?.[1];
  if (!token) return;
  localStorage.setItem('token', token);
  history.replaceState(null, '', '#/');
}

export async function ask(name, body = {}, signal = undefined) {
  const headers = { Authorization: `Bearer ${localStorage.getItem('token')}` };
  const answer = await fetch(`/api/${name}`, { method: 'POST', headers, body: JSON.stringify(body), signal })
    .then(response => response.json())
    .catch(() => ({ error: { code: 'unreachable', message: 'The console does not answer. Is phub still running?' } }));
  if (answer.error) throw Object.assign(new Error(answer.error.message), { code: answer.error.code });
  session.canWrite = answer.can_write;
  session.cluster = answer.cluster;
  return answer.result;
}

const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));
const visibilityChange = () => new Promise(resolve => document.addEventListener('visibilitychange', resolve, { once: true }));

// An element that shows the result of `load`, and again every `every` ms while the page is visible, until the view ends.
// Without `every`, only a lost connection is tried again. After an error, the last result stays, marked as stale.
export function live(signal, load, { every, maxRest = MAX_REST_MS } = {}) {
  const alert = h('div', { role: 'alert' });
  const content = h('div', {}, h('p.loading', {}, 'Loading…'));
  (async () => {
    while (!signal.aborted) {
      const began = performance.now();
      let rest = every ?? 1000;
      try {
        update(content, await load());
        update(alert);
        content.className = '';
        if (!every) return;
        rest = Math.max(every, Math.min(REST * (performance.now() - began), maxRest));
      } catch (error) {
        update(alert, notice(error.message));
        content.className = 'stale';
        if (!every && !['unreachable', 'noconnection'].includes(error.code)) return;
      }
      await sleep(rest);
      while (document.hidden) await visibilityChange();
    }
  })();
  return h('div', {}, alert, content);
}
