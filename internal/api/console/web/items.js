// The items of a hash, list, set, sorted set or stream, in pages, and a form to change one of them. Bytes that nobody edits
// stay as they are.

import { byID, bytes as size, el, plural, say, users } from './dom.js';
import { fieldsBytes, fieldsText, parseFields, showGroups } from './entries.js';
import { Key, escape } from './escape.js';
import { clearValue, maxShownBytes, showLines, showValue, valueToPut } from './value.js';

export const filterType = 'MBbloom--'; // has items, but cannot list them

const cellBytes = 120; // how much of an item the table shows

const kinds = {
  hash: { name: 'field', value: 'value', columns: ['Field', 'Value'] },
  list: { name: 'index', value: 'value', columns: ['Index', 'Element'] },
  set: { value: 'member', columns: ['Member'] },
  zset: { title: 'sorted set', name: 'score', value: 'member', columns: ['Score', 'Member'] },
  stream: { name: 'id', value: 'fields', columns: ['Id', 'Fields'] },
};

const box = byID('name');
const encoder = new TextEncoder();

let page = null; // the page in view; null: the key holds a string, or nothing
let chosen = null; // the item in the form; null: a new one
let paths = []; // of the pages before this one, and of this one
let stored = null; // identity of the item that was stored last

const kind = () => kinds[page.type];
const bytesOf = (item, part) => (item[`${part}Base64`] === undefined
  ? encoder.encode(item[part]) : Uint8Array.from(atob(item[`${part}Base64`]), (c) => c.charCodeAt(0)));

// binary returns an argument of a command, for any bytes.
export function binary(bytes) {
  let text = '';
  for (const byte of bytes) text += String.fromCharCode(byte);
  return { base64: btoa(text) };
}

function cell(bytes) {
  const text = escape(bytes.subarray(0, cellBytes), '"');
  if (bytes.length > cellBytes) return [users(`${text}…`), ' ', el('small', {}, size(bytes.length))];
  return [text ? users(text) : el('small', {}, 'empty')];
}

function fieldsCell(fields) {
  const text = fieldsText(fields.slice(0, cellBytes), cellBytes).replaceAll('\n', ' ');
  const bytes = fieldsBytes(fields);
  return text.length > cellBytes || bytes > cellBytes
    ? [users(`${text.slice(0, cellBytes)}…`), ' ', el('small', {}, size(bytes))] : [users(text)];
}

const nameOf = (item) => (page.type === 'hash' ? new Key(bytesOf(item, 'field')).text : String(item[kind().name] ?? ''));

function choose(item, row) {
  chosen = item;
  for (const other of byID('items').querySelectorAll('.chosen')) other.classList.remove('chosen');
  row?.classList.add('chosen');
  const [first, last] = [kind().columns[0], kind().columns.at(-1)];
  say(byID('name-label'), first);
  say(byID('value-label'), last);
  box.hidden = byID('name-label').hidden = !kind().name;
  box.readOnly = page.type === 'list'; // new elements are appended
  box.value = item ? nameOf(item) : '';
  byID('remove').disabled = !item;
  if (page.type === 'stream') {
    chooseEntry(item);
    return;
  }
  const bytes = item ? bytesOf(item, kind().value) : new Uint8Array();
  if (bytes.length > maxShownBytes) clearValue(`${size(bytes.length)}: too large to edit here. Upload a file to replace it.`);
  else showValue(bytes);
}

// chooseEntry shows an entry, which cannot be changed, or prepares a new one.
function chooseEntry(entry) {
  box.readOnly = entry !== null;
  if (!entry) {
    box.value = '*'; // the cluster chooses the id
    showLines('', false, 'item=tea');
  } else if (fieldsBytes(entry.fields) > maxShownBytes) clearValue(`${size(fieldsBytes(entry.fields))}: too large to show here.`);
  else showLines(fieldsText(entry.fields), true);
}

function row(item) {
  const cells = [page.type === 'stream' ? fieldsCell(item.fields) : cell(bytesOf(item, kind().value))];
  if (kind().name) cells.unshift(page.type === 'hash' ? cell(bytesOf(item, 'field')) : [nameOf(item)]);
  const open = () => {
    choose(item, line);
    changed();
  };
  const line = el('tr', {}, el('th', {}, el('button', { type: 'button', click: open }, ...cells[0])), ...cells.slice(1).map((c) => el('td', {}, ...c)));
  return line;
}

// changed has the explorer see which buttons the item in the form allows.
const changed = () => byID('value').dispatchEvent(new Event('input', { bubbles: true }));

export const showsItems = () => page !== null;

// holds shows the size of the collection, if there is more than the item in view.
export function holds() {
  return page?.elements > 1 ? `a ${kind().title ?? page.type} of ${plural(page.elements, 'item')}` : '';
}

export const itemsPath = () => paths.at(-1);

// identity returns what distinguishes an item from the others of its collection.
const identity = (item) => (page.type === 'list' ? item.index : page.type === 'stream' ? item.id : binary(bytesOf(item, page.type === 'hash' ? 'field' : 'member')).base64);

// showItems shows the page that was read from path. read reads another one.
export function showItems(next, path, read) {
  if (!paths.includes(path)) paths.push(path);
  paths.length = paths.indexOf(path) + 1;
  page = next;
  byID('collection').hidden = byID('remove').hidden = false;
  byID('items').querySelector('thead tr').replaceChildren(...kind().columns.map((name) => el('th', {}, name)));
  const rows = page.items.map(row);
  byID('items').querySelector('tbody').replaceChildren(...rows);
  say(byID('items-note'), `${plural(page.items.length, 'item')} of ${page.elements.toLocaleString('en')}`);
  byID('items-back').disabled = paths.length < 2;
  byID('items-next').disabled = !page.next;
  byID('items-back').onclick = () => read(paths.at(-2));
  byID('items-next').onclick = () => read(page.next.slice(1));
  const same = page.items.findIndex((item) => identity(item) === stored);
  choose(page.items[same] ?? null, rows[same]);
  stored = null;
  showGroups(page);
}

// hideItems is for keys that hold a string, or nothing.
export function hideItems() {
  byID('type').value = '';
  page = null;
  paths = [];
  showGroups(null);
  byID('collection').hidden = byID('remove').hidden = box.hidden = byID('name-label').hidden = true;
  say(byID('value-label'), 'Value');
}

byID('items-new').addEventListener('click', () => {
  choose(null);
  changed();
  (box.hidden || box.readOnly ? byID('value') : box).focus();
});

// changeItem returns the commands that store the item in the form. New items are added before old ones are removed: a
// collection that becomes empty is deleted. It throws an error if an escape or a name is wrong.
export async function changeItem(key) {
  const at = binary(key.bytes);
  if (page.type === 'stream') {
    const fields = parseFields(await new Response(valueToPut()).text());
    return [['XADD', at, box.value.trim() || '*', ...fields.map(binary)]];
  }
  const value = binary(new Uint8Array(await new Response(valueToPut()).arrayBuffer()));
  const old = chosen && binary(bytesOf(chosen, page.type === 'hash' ? 'field' : kind().value));
  const name = page.type === 'hash' ? binary(Key.typed(box.value).bytes) : box.value.trim();
  const known = (page.type === 'hash' ? name : value).base64;
  const moved = old && old.base64 !== known;
  stored = page.type === 'list' ? chosen?.index : known;
  switch (page.type) {
    case 'hash': return [['HSET', at, name, value], ...(moved ? [['HDEL', at, old]] : [])];
    case 'set': return [['SADD', at, value], ...(moved ? [['SREM', at, old]] : [])];
    case 'zset': return [['ZADD', at, name, value], ...(moved ? [['ZREM', at, old]] : [])];
    default: return [chosen ? ['LSET', at, chosen.index, value] : ['RPUSH', at, value]];
  }
}

// removeItem returns the commands that remove the item in the form. An element of a list first gets a unique value, by
// which it can be removed.
export function removeItem(key) {
  const at = binary(key.bytes);
  if (page.type === 'stream') return [['XDEL', at, chosen.id]];
  if (page.type !== 'list') {
    return [[{ hash: 'HDEL', set: 'SREM', zset: 'ZREM' }[page.type], at, binary(bytesOf(chosen, page.type === 'hash' ? 'field' : 'member'))]];
  }
  const mark = binary(crypto.getRandomValues(new Uint8Array(24)));
  return [['LSET', at, chosen.index, mark], ['LREM', at, chosen.index < page.elements / 2 ? 1 : -1, mark]];
}
