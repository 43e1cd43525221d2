// The items of a hash, list, set, sorted set or stream, in pages, and a form to change one of them. Bytes that nobody edits
// stay as they are.

import { binary, run } from './api.js';
import { byID, bytes as size, el, plural, say, users } from './dom.js';
import { mayDropDraft } from './draft.js';
import { fieldsBytes, fieldsText, parseFields, showGroups } from './entries.js';
import { Key, escape } from './escape.js';
import { agree } from './loss.js';
import { ttl } from './ttl.js';
import { bytesToPut, clearValue, escapedToPut, maxShownBytes, showEscaped, showValue } from './value.js';

export const filterType = 'MBbloom--'; // has items, but cannot list them

const cellBytes = 120; // how much of an item the table shows

const kinds = {
  hash: { item: 'field', name: 'field', value: 'value', columns: ['Field', 'Value'] },
  list: { item: 'element', name: 'index', value: 'value', columns: ['Index', 'Element'] },
  set: { item: 'member', value: 'member', columns: ['Member'] },
  zset: { title: 'sorted set', item: 'member', name: 'score', value: 'member', columns: ['Score', 'Member'] },
  stream: { item: 'entry', name: 'id', value: 'fields', columns: ['Id', 'Fields'] },
};

const box = byID('name');
const encoder = new TextEncoder();

let page = null; // the page in view; null: the key holds a string, or nothing
let chosen = null; // the item in the form; null: a new one
let paths = []; // of the pages before this one, and of this one
let stored = null; // identity of the item that was edited last

const kind = () => kinds[page.type];
const bytesOf = (item, part) => (item[`${part}Base64`] === undefined
  ? encoder.encode(item[part]) : Uint8Array.from(atob(item[`${part}Base64`]), (c) => c.charCodeAt(0)));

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
  const verb = page.type === 'stream' ? 'Existing' : 'Edit';
  say(byID('store-title'), `${item ? verb : 'New'} ${kind().item}`);
  byID('store').classList.toggle('editing', item !== null);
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
    showValue(new Uint8Array(), 'item=tea');
  } else if (fieldsBytes(entry.fields) > maxShownBytes) clearValue(`${size(fieldsBytes(entry.fields))}: too large to show here.`);
  else showEscaped(fieldsText(entry.fields));
}

function row(item) {
  const cells = [page.type === 'stream' ? fieldsCell(item.fields) : cell(bytesOf(item, kind().value))];
  if (kind().name) cells.unshift(page.type === 'hash' ? cell(bytesOf(item, 'field')) : [nameOf(item)]);
  if (hasTTLs()) cells.push([ttl(item.expires)]);
  const open = () => replaceForm(item, line);
  const line = el('tr', {}, el('th', {}, el('button', { type: 'button', click: open }, ...cells[0])), ...cells.slice(1).map((c) => el('td', {}, ...c)));
  return line;
}

// replaceForm shows another item, or a new one, unless the user wants to keep an edit.
async function replaceForm(item, line) {
  if (!await mayDropDraft()) return;
  choose(item, line);
  byID('store').dispatchEvent(new Event('refilled'));
  if (!item) (box.hidden || box.readOnly ? byID('value') : box).focus();
}

const hasTTLs = () => page.items.some((item) => item.expires);

// readFieldTTLs adds the expiry times to a page of a hash. A user who may not read them sees none.
export async function readFieldTTLs(key, { type, items }) {
  if (type !== 'hash' || items.length === 0) return;
  const times = await expiryTimes(key, items).catch(() => []);
  for (const [i, at] of times.entries()) items[i].expires = at > 0 ? at : undefined;
}

async function expiryTimes(key, items) {
  const fields = items.map((item) => binary(bytesOf(item, 'field')));
  const [times] = await run(key.database, ['HPEXPIRETIME', binary(key.bytes), 'FIELDS', fields.length, ...fields]);
  return times.map(Number);
}

export const addsItem = () => page !== null && chosen === null;
export const editsItem = () => page !== null && chosen !== null;
export const editsByIndex = () => editsItem() && page.type === 'list';

// hasItemName reports whether the form names a field, whose value may then be empty.
export const hasItemName = () => page?.type === 'hash' && box.value !== '';

export const showsItems = () => page !== null;

// holds describes the collection in view, if there is one.
export const holds = () => (page ? `a ${kind().title ?? page.type} of ${plural(page.elements, 'item')}` : '');

export const itemsPath = () => paths.at(-1);

// identity returns what distinguishes an item from the others of its collection.
const identity = (item) => (page.type === 'list' ? item.index : page.type === 'stream' ? item.id : binary(bytesOf(item, page.type === 'hash' ? 'field' : 'member')).base64);

// showItems shows the page that was read from path. read reads another one.
export function showItems(next, path, read) {
  if (!paths.includes(path)) paths.push(path);
  paths.length = paths.indexOf(path) + 1;
  page = next;
  byID('collection').hidden = byID('remove').hidden = byID('store-title').hidden = false;
  const columns = [...kind().columns, ...(hasTTLs() ? ['TTL'] : [])];
  byID('items').querySelector('thead tr').replaceChildren(...columns.map((name) => el('th', {}, name)));
  const rows = page.items.map(row);
  byID('items').querySelector('tbody').replaceChildren(...rows);
  say(byID('items-note'), `${plural(page.items.length, 'item')} of ${page.elements.toLocaleString('en')}`);
  byID('items-back').disabled = paths.length < 2;
  byID('items-next').disabled = !page.next;
  byID('items-back').onclick = async () => await mayDropDraft() && read(paths.at(-2));
  byID('items-next').onclick = async () => await mayDropDraft() && read(page.next.slice(1));
  const same = page.items.findIndex((item) => identity(item) === stored);
  choose(page.items[same] ?? null, rows[same]);
  stored = null;
  showGroups(page);
}

// hideItems is for keys that hold a string, or nothing.
export function hideItems() {
  byID('type').value = '';
  page = stored = null;
  paths = [];
  showGroups(null);
  byID('store').classList.remove('editing');
  byID('store-title').hidden = true;
  byID('collection').hidden = byID('remove').hidden = box.hidden = byID('name-label').hidden = true;
  say(byID('value-label'), 'Value');
}

byID('items-new').addEventListener('click', () => replaceForm(null));

// mayOverwrite returns whether a field or member may be stored under a name that the form did not show.
async function mayOverwrite(key, name, bytes) {
  const [found] = await run(key.database, [page.type === 'hash' ? 'HEXISTS' : 'ZSCORE', binary(key.bytes), name]);
  const exists = page.type === 'hash' ? found === 1 : found !== null;
  return !exists || agree('Overwrite', page.type === 'hash' ? 'an existing field' : 'the score of an existing member', new Key(bytes).text);
}

// mayInsist returns whether the form may be stored although the key has changed. It asks if that would undo the change.
export async function mayInsist(key) {
  const at = binary(key.bytes);
  const read = chosen && { hash: 'HGET', set: 'SISMEMBER', zset: 'ZSCORE' }[page.type];
  const [exists, found] = await run(key.database, ['EXISTS', at], ...(read ? [[read, at, { base64: identity(chosen) }]] : []));
  const asGone = 'that was deleted or has expired, without a TTL';
  if (!exists) return agree('Recreate', `a key ${asGone}`, key.text);
  if (!read) return true;
  if (page.type === 'set' ? !found : found === null) return agree('Recreate', `a ${kind().item} ${asGone}`, key.text);
  return isAsShown(found) || agree('Overwrite', `the change that another client made to this ${kind().item}`, key.text);
}

// isAsShown reports whether the present value or score of the chosen item is the one that the page has.
function isAsShown(found) {
  if (page.type === 'zset') return Object.is(Number(found), Number(chosen.score)); // "inf" is NaN on both sides
  return page.type === 'set' || (found.base64 ?? binary(encoder.encode(found)).base64) === binary(bytesOf(chosen, 'value')).base64;
}

// renameField returns the commands that replace the chosen field by another one, which inherits its TTL.
async function renameField(key, name, value) {
  const at = binary(key.bytes);
  const [expires] = await expiryTimes(key, [chosen]);
  const keepTTL = expires > 0 ? [['HPEXPIREAT', at, String(expires), 'FIELDS', 1, name]] : [];
  return [['HSET', at, name, value], ...keepTTL, ['HDEL', at, binary(bytesOf(chosen, 'field'))]];
}

// changeItem returns the commands that store the item in the form, or null if the user cancels. New items are added before
// old ones are removed: a collection that becomes empty is deleted. It throws an error if an escape or a name is wrong.
export async function changeItem(key) {
  const at = binary(key.bytes);
  if (page.type === 'stream') {
    const fields = parseFields(await escapedToPut());
    return [['XADD', at, box.value.trim() || '*', ...fields.map(binary)]];
  }
  const valueBytes = await bytesToPut();
  const value = binary(valueBytes);
  if (page.type === 'list') {
    stored = chosen?.index ?? null;
    return [chosen ? ['LSET', at, chosen.index, value] : ['RPUSH', at, value]];
  }
  if (page.type === 'hash' && box.value === '') throw new Error('Enter the name of the field. Write "" for an empty name.');
  const nameBytes = page.type === 'hash' ? Key.typed(box.value).bytes : valueBytes;
  const name = binary(nameBytes);
  const keepsName = chosen !== null && identity(chosen) === name.base64;
  const mayCollide = !keepsName && page.type !== 'set'; // a member of a set has nothing to lose
  if (mayCollide && !await mayOverwrite(key, name, nameBytes)) return null;
  stored = chosen && name.base64; // after an addition, the form adds again
  const renames = chosen !== null && !keepsName;
  if (page.type === 'hash') return renames ? renameField(key, name, value) : [['HSETEX', at, 'KEEPTTL', 'FIELDS', 1, name, value]];
  const add = page.type === 'set' ? ['SADD', at, name] : ['ZADD', at, box.value.trim(), name];
  return [add, ...(renames ? removeItem(key) : [])];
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
