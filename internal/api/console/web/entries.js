// The entries of a stream as text, a field on each line, and its consumer groups. A group is read when it is opened.

import { run } from './api.js';
import { byID, count, el, plural, table, users } from './dom.js';
import { escape, parse } from './escape.js';

const shownInGroup = 50; // consumers, and pending entries

const encoder = new TextEncoder();
const bytesOf = (field, part) => (field[`${part}Base64`] === undefined
  ? encoder.encode(field[part]) : Uint8Array.from(atob(field[`${part}Base64`]), (c) => c.charCodeAt(0)));

// fieldsText writes fields as lines of the form name=value, with escapes. Of each name and value it takes at most so
// many bytes.
export const fieldsText = (fields, most = Infinity) => fields.map((field) => {
  const [name, value] = ['field', 'value'].map((part) => escape(bytesOf(field, part).subarray(0, most), '"'));
  return `${name.replaceAll('=', '\\x3d')}=${value}`;
}).join('\n');

export const fieldsBytes = (fields) =>
  fields.reduce((sum, field) => sum + bytesOf(field, 'field').length + bytesOf(field, 'value').length, 0);

// parseFields returns names and values in turn, as bytes.
export function parseFields(text) {
  return text.replace(/\n$/, '').split('\n').flatMap((line) => {
    const at = line.indexOf('=');
    if (at < 0) throw new Error('Write each field on a line of its own, as name=value.');
    return [parse(line.slice(0, at)), parse(line.slice(at + 1))];
  });
}

// named returns an object for a reply with names and values in turn.
const named = (reply) => Object.fromEntries(reply.flatMap((name, i) => (i % 2 ? [] : [[name, reply[i + 1]]])));

// text shows a name, which is text or base64.
function text(name) {
  const bytes = typeof name === 'string' ? encoder.encode(name) : Uint8Array.from(atob(name.base64), (c) => c.charCodeAt(0));
  return bytes.length ? users(escape(bytes, '"')) : el('small', {}, 'empty');
}

const ago = (ms) => `${count(ms / 1000)} s ago`;

async function openGroup(database, at, group, into) {
  try {
    const [consumers, pending] = await run(
      database, ['XINFO', 'CONSUMERS', at, group.name], ['XPENDING', at, group.name, '-', '+', shownInGroup],
    );
    const first = consumers.slice(0, shownInGroup).map(named);
    into.replaceChildren(
      table(['Consumer', 'Pending', 'Seen'], first.map((c) => [text(c.name), count(c.pending), ago(c.idle)])),
      table(['Pending entry', 'Consumer', 'Delivered'], pending.map(([id, consumer, idle, times]) =>
        [id, text(consumer), `${plural(times, 'time')}, ${ago(idle)}`])),
    );
    if (consumers.length > first.length) into.append(`The first ${first.length} of ${plural(consumers.length, 'consumer')}. `);
    if (group.pending > pending.length) into.append(`The first ${pending.length} of ${count(group.pending)} pending entries.`);
  } catch (problem) {
    into.replaceChildren(problem.message);
  }
}

let latest = null; // the page whose groups are wanted

// showGroups shows the groups of the stream of which a page is in view; null: there is none.
export async function showGroups(page) {
  latest = page;
  const box = byID('groups');
  box.replaceChildren();
  if (page?.type !== 'stream' || !page.revision) return;
  const at = page.keyBase64 === undefined ? page.key : { base64: page.keyBase64 };
  let shown;
  try {
    const [groups] = await run(page.database, ['XINFO', 'GROUPS', at]);
    shown = groups.map(named).map((group) => {
      const into = el('div', {});
      return el('details', { toggle: (event) => event.target.open && openGroup(page.database, at, group, into) },
        el('summary', {}, 'Group ', text(group.name), `: ${plural(group.consumers, 'consumer')}, ${count(group.pending)} pending` +
          (group.lag === null ? '' : `, lag ${count(group.lag)}`)), into);
    });
  } catch (problem) {
    shown = [problem.message];
  }
  if (latest === page) box.replaceChildren(...shown);
}
