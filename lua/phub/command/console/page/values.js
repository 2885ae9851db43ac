// The one renderer of users' values. They arrive as text and are never parsed, because JavaScript would round large
// integers and turn 1.0 into 1.
import { h } from './dom.js';

const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*":?|\{\}|\[\]|[{}[\],]/g;
const COLOURED = /("[^"\\]*(?:\\.[^"\\]*)*":?|(?<![\w.])(?:-?\d[\w.+-]*|true\b|false\b))/;
const INVISIBLE = /(?! )[\p{Cf}\p{Z}]/gu; // characters that look like a space, or like nothing
const MAX_COLOURED = 50000; // characters

const asEscape = character => character.split('').map(unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`).join('');

// Spreads compact JSON over several lines.
export function indent(text) {
  let depth = 0;
  const newline = change => `\n${'  '.repeat(depth += change)}`;
  return text.replace(JSON_TOKEN, token => {
    if (token === '{' || token === '[') return token + newline(1);
    if (token === '}' || token === ']') return newline(-1) + token;
    if (token === ',') return token + newline(0);
    return token.endsWith(':') ? `${token} ` : token;
  });
}

// `text` is JSON in the form of `phub state get`, or Lua as `phub inspect` prints it.
export function value(text) {
  const visible = text.replace(INVISIBLE, asEscape);
  if (visible.length > MAX_COLOURED) return h('code.value', {}, visible);
  return h('code.value', {}, visible.split(COLOURED).map((part, i) => {
    if (i % 2 === 0 || part.endsWith(':')) return part || null;
    return h(part.startsWith('"') ? 'span.string' : 'span.literal', {}, part);
  }));
}

export const cutMark = isCut => isCut && h('span.cut', {}, 'shortened');

// A text with values, of which the node may have sent only a part.
export const excerpt = ({ text, is_cut: isCut }) => [value(text), cutMark(isCut)];
