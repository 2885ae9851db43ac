// The actors of a type, as `phub find` lists them. A query may read every state, so this view is not refreshed.
import { ask } from './api.js';
import { card, counted, filter, h, heading, link, muted, table, update, url } from './dom.js';
import { live } from './live.js';
import { excerpt } from './values.js';

const MAX_COLUMNS = 30;

// Spaces separate conditions, except in double quotes and around an operator.
function conditionsOf(text = '') {
  const tight = text.replace(/("(?:\\.|[^"\\])*")|\s*([<>!]?=|[<>])\s*/g, '$1$2');
  return tight.match(/(?:"(?:\\.|[^"\\])*"|\S)+/g) ?? [];
}

const cell = (fields, name) => Object.hasOwn(fields, name) && excerpt(fields[name]);

function listing({ type, where, order, after }, page) {
  const fields = [...new Set(page.items.flatMap(row => Object.keys(row.fields)))].sort();
  const shown = fields.slice(0, MAX_COLUMNS);
  const sorter = field => link('actors', { type, where, order: order === field ? `-${field}` : field },
    field, order === field && ' ↑', order === `-${field}` && ' ↓');
  const button = (text, cursor) => h('a.button', { href: url('actors', { type, where, order, after: cursor }) }, text);
  const rows = page.items.map(row =>
    [link('actor', { id: `${type}:${row.name}` }, row.name), ...shown.map(field => cell(row.fields, field))]);
  return [
    card(null, table([link('actors', { type, where }, 'Name', !order && ' ↑'), ...shown.map(sorter)], rows,
      where || after ? 'No actor matches.' : 'This type has no actors yet. The first call of a method creates one.')),
    h('footer', {}, muted(fields[MAX_COLUMNS] && `${counted(fields.length - MAX_COLUMNS, 'more field')} on the pages of the actors`),
      after && button('First'), page.next && button('Next', page.next)),
  ];
}

export function actors(params, signal) {
  const { type = '', order = '', after = '' } = params;
  const query = { type, where: conditionsOf(params.where) };
  const total = muted();
  async function count(page) {
    return counted(after || page.next ? await ask('count', query, signal) : page.items.length, 'actor');
  }
  return [
    heading(type, total, h('a.button', { href: url('tail', { target: type }) }, 'Live tail')),
    filter('actors', { type, order, where: params.where }, { where: 'status=open  price>=100  price<500  city="New York"' }),
    live(signal, async () => {
      const page = await ask('find', { ...query, order, after }, signal);
      count(page).catch(error => `not counted: ${error.message}`).then(text => update(total, text));
      return listing(params, page);
    }),
  ];
}
