// The dialogs that change something. Each goes from its form, if it has one, to a confirmation, and then to the result.
import { ask, session } from './api.js';
import { code, h, muted, notice } from './dom.js';
import { noteWrite } from './live.js';
import { excerpt, indent, value } from './values.js';

const UNKNOWN_OUTCOMES = ['unreachable', 'noconnection', 'node_receive_timeout', 'timeout'];
const FINAL_OUTCOMES = ['refused', 'invalid_argument', 'abandoned'];
const REPEATED = 'If an earlier attempt has arrived, this is its stored outcome.';
const BYTES = /^\{\s*"\$bytes"\s*:\s*"[0-9a-f]*"\s*\}$/i;

function explain(error) {
  if (error.code === 'state_changed') return 'The state has changed meanwhile, so nothing was replaced. Cancel, and edit it again.';
  if (error.suspended) return `${error.message}\nThe call may still take effect. Deploy a fix, or abandon the run on the actor's page.`;
  return UNKNOWN_OUTCOMES.includes(error.code) ? `${error.message} (The change may have been made.)` : error.message;
}

// `review` returns { summary, send }: what is to be confirmed, and the request, which returns what to show afterwards.
function open({ title, fields, verb, review }) {
  const dialog = h('dialog', { 'aria-label': title, onclose: () => dialog.remove() });
  const close = () => dialog.close();
  const button = (text, onclick) => h('button', { type: 'button', onclick }, text);

  function show(content, buttons, onsubmit) {
    dialog.replaceChildren(h('form', { onsubmit }, h('h2', {}, title), content, h('footer', {}, buttons)));
    if (!dialog.open) document.body.appendChild(dialog).showModal(); // also for the result of a dialog that was closed
    dialog.querySelector('select, textarea, button')?.focus();
  }

  function edit() {
    show(fields, [button('Cancel', close), h('button.primary', {}, 'Review')], () => confirm(review()));
  }

  function confirm(change, error) {
    const onclick = event => event.detail < 2; // the second half of a double click confirms nothing
    const buttons = [button('Cancel', close), fields && button('Back', edit), h('button.primary', { onclick }, verb)];
    const place = session.cluster && h('p', {}, muted(`In ${session.cluster}`));
    show([change.summary, place, error && notice(h('span.exact', {}, explain(error)))], buttons, () => {
      show(change.summary, muted('Waiting for the cluster…'));
      change.send().finally(noteWrite).then(result => show(result, button('Close', close)), failure => confirm(change, failure));
    });
  }

  if (fields) edit();
  else confirm(review());
}

// The fields for a method's arguments, and a function that reads them as JSON.
function argumentFields({ params }) {
  if (!params) {
    const input = h('input', { placeholder: '"text", 42, {"key": true}' });
    return { labels: [h('label', {}, 'Arguments ', muted('JSON, separated by commas'), input)], read: () => input.value };
  }
  const inputs = params.map(param => h('input', { required: !param.is_optional && param.type !== 'string' }));
  const labels = params.map((param, i) => h('label', {}, `${param.name} `,
    muted(param.type === 'any' ? 'JSON' : param.type, param.is_optional && ', optional'), inputs[i]));
  const read = () => params.map((param, i) => {
    const text = inputs[i].value;
    if (!text && param.is_optional) return '';
    return ['string', 'name'].includes(param.type) && !BYTES.test(text) ? JSON.stringify(text) : text;
  });
  return { labels, read };
}

export function callMethod(id, methods) {
  const select = h('select', { onchange: choose }, methods.map(({ name }) => h('option', {}, name)));
  const holder = h('div');
  const keys = new Map(); // of the calls that have no outcome yet, so that repeating one has no second effect
  let form;
  function choose() {
    form = argumentFields(methods[select.selectedIndex]);
    holder.replaceChildren(...form.labels);
  }
  function review() {
    const method = methods[select.selectedIndex].name;
    const args = form.read();
    const call = `${method}(${Array.isArray(args) ? args.map(arg => arg || 'nil').join(', ') : args})`;
    async function send() {
      const isRepeated = keys.has(call);
      if (!isRepeated) keys.set(call, crypto.randomUUID());
      try {
        const result = await ask('call', { id, method, args, key: keys.get(call) });
        return [notice('The method has returned:', 'good'), h('pre', {}, value(indent(result))), isRepeated && muted(REPEATED)];
      } catch (error) {
        const isFinal = FINAL_OUTCOMES.includes(error.code) || error.rolled_back;
        if (isFinal) keys.delete(call);
        if (isFinal && isRepeated) error.message += `\n${REPEATED}`;
        throw error;
      }
    }
    return { summary: [h('p', {}, 'Make this call?'), h('pre', {}, value(call))], send };
  }
  choose();
  open({ title: `Call ${id}`, fields: [h('label', {}, 'Method', select), holder], verb: 'Call', review });
}

// The lines from the first that differs to the last.
function difference(before, after) {
  const old = before.split('\n');
  const fresh = after.split('\n');
  while (old.length && old.at(-1) === fresh.at(-1)) {
    old.pop();
    fresh.pop();
  }
  let first = 0;
  while (first < old.length && old[first] === fresh[first]) first++;
  return h('pre', {}, h('del', {}, old.slice(first).join('\n')), '\n', h('ins', {}, fresh.slice(first).join('\n')));
}

export function editState(id, { text, revision }) {
  const editor = h('textarea', { rows: 18, spellcheck: 'false', required: true, 'aria-label': 'State' }, indent(text));
  async function send() {
    const isChanged = await ask('set_state', { id, text: editor.value, revision });
    return notice(isChanged ? 'The state is replaced.' : 'The actor has that state already.', 'good');
  }
  const review = () => ({ send, summary: [
    h('p', {}, 'Replace the state? The actor restarts, and keeps its timers and rows.'),
    difference(indent(text), editor.value)] });
  open({ title: `Edit ${id}`, fields: editor, verb: 'Replace', review });
}

const KINDS = { suspended: 'suspended run', running: 'run in progress', cast: 'failing cast' };

// `run` is the one that the page showed at the click. The cluster discards no other.
export function abandon(hub, id, run) {
  const summary = [
    h('p', {}, `Discard this ${KINDS[run.kind]} of `, code(id), run.target && [' to ', code(run.target)], '?'),
    h('pre', {}, excerpt({ ...run, text: run.message })), run.error && notice(run.error),
    run.kind !== 'cast' && h('p', {}, 'The calls and steps that were made are not undone.')];
  async function send() {
    const { suspended, failing_casts: casts } = await ask('abandon', { hub, id, run: run.id });
    const text = suspended?.journal.join('\n') ?? casts[0].message;
    return [notice('This was discarded:', 'good'), h('pre', {}, excerpt({ ...(suspended ?? casts[0]), text }))];
  }
  open({ title: 'Abandon', verb: 'Abandon', review: () => ({ summary, send }) });
}
