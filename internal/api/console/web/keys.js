// The key browser: the keys of a database that match a pattern, with type, size and TTL.

import { ask } from './api.js';
import { documentType } from './document.js';
import { filterType } from './items.js';
import { badge, byID, bytes, el, plural, say, table, users } from './dom.js';
import { Key } from './escape.js';
import { keyURL } from './explorer.js';
import { currentPage, onNavigation, parameters } from './pages.js';
import { ttl } from './ttl.js';

const pageKeys = 200;
const databases = 16;
const searching = 'Searching…';

const database = byID('database');
const note = byID('list-note');
const encoder = new TextEncoder();

// The current search: its database, the records found, the path of the next page, and a way to cancel it.
let search = null;

export const databaseOptions = () => Array.from({ length: databases }, (_, n) => el('option', { value: n }, `Database ${n}`));

// keyLink returns a link that opens a key on this page.
export function keyLink(key, text = key.text) {
  const href = keyURL(key);
  return el('a', { href, click: () => location.hash === href && navigate() }, users(text));
}

const bytesOf = (r) => (r.keyBase64 === undefined ? encoder.encode(r.key) : Uint8Array.from(atob(r.keyBase64), (c) => c.charCodeAt(0)));

function typeAndSize(r) {
  if (r.type === documentType) return [badge('JSON'), bytes(r.elements)];
  if (r.type === filterType) return [badge('Bloom filter'), plural(r.elements, 'item')];
  return [badge(r.type ?? 'string'), r.type ? plural(r.elements, 'element') : bytes(r.valueBytes)];
}

const row = (r) => [keyLink(r.key), ...typeAndSize(r), ttl(r.expires)];

function showFound(found) {
  found.sort((a, b) => (a.key.text < b.key.text ? -1 : 1)); // they arrive in slot order
  byID('list').replaceChildren(table(['Key', 'Type', '#Size', '#TTL'], found.map(row)));
}

// batches yields the lines of a listing as they arrive: a search through many keys takes a while.
async function* batches(answer) {
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split('\n');
    rest = lines.pop();
    yield lines.map((line) => JSON.parse(line));
  }
}

function summary({ found, next }) {
  if (found.length === 0) return 'No keys match. Patterns use * and ? as wildcards.';
  return plural(found.length, 'key') + (next ? ' so far' : '');
}

async function loadPage() {
  const mine = search;
  const path = mine.next;
  mine.next = '';
  byID('list-more').disabled = true;
  say(note, searching);
  try {
    const answer = await ask(path, { signal: mine.running.signal, headers: { 'Kata-Consistency': byID('level').value } });
    for await (const lines of batches(answer)) {
      if (mine !== search) return;
      const last = lines.at(-1)?.end === undefined ? null : lines.pop();
      const records = [...mine.found, ...lines.map((r) => ({ ...r, key: new Key(bytesOf(r), mine.database) }))];
      mine.found = [...new Map(records.map((r) => [r.key.query, r])).values()]; // a key that was just written is there already
      showFound(mine.found);
      if (last) {
        mine.next = last.next?.slice(1) ?? '';
        say(note, last.error?.message ?? summary(mine));
        byID('list-more').disabled = !mine.next;
      }
    }
  } catch (problem) {
    if (mine === search) say(note, problem.message);
  }
}

function stopSearch() {
  search?.running.abort();
  search = null;
  byID('list-more').disabled = true;
}

function startSearch() {
  stopSearch();
  showFound([]);
  try {
    const pattern = Key.typed(byID('pattern').value || '*', Number(database.value));
    const next = `v1/kv?order=stored&values=false&limit=${pageKeys}&database=${pattern.database}&match=${pattern.name}`;
    search = { database: pattern.database, found: [], next, running: new AbortController() };
    loadPage();
  } catch (problem) {
    say(note, problem.message);
  }
}

function navigate() {
  if (currentPage() !== 'keys') {
    stopSearch();
    return;
  }
  const wanted = parameters();
  if (wanted.has('key')) {
    database.value = wanted.get('database');
    database.value ||= 0;
    byID('key').value = wanted.get('key');
    byID('find').requestSubmit();
  }
  if (search?.database !== Number(database.value)) startSearch();
}

database.append(...databaseOptions());
database.addEventListener('change', startSearch);
byID('list-more').addEventListener('click', loadPage);
byID('search').addEventListener('submit', (event) => {
  event.preventDefault();
  startSearch();
});
document.addEventListener('key-written', ({ detail: written }) => {
  if (search?.database !== written.key.database) return;
  const others = search.found.filter((r) => r.key.query !== written.key.query);
  search.found = written.revision ? [...others, written] : others;
  showFound(search.found);
  if (note.textContent !== searching) say(note, summary(search));
});
onNavigation(navigate);
