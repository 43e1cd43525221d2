// The search page: the indexes of a database, their fields and build progress, and queries.

import { ask, askJSON } from './api.js';
import { badge, byID, bytes, count, el, empty, fill, plural, say, table, users } from './dom.js';
import { Key, escape } from './escape.js';
import { databaseOptions, keyLink } from './keys.js';
import { poll } from './pages.js';

const refreshMs = 2000;
const pageHits = 20;
const maxColumns = 12; // the link of a key leads to the other fields
const maxCellCharacters = 300;

const database = byID('index-database');
const encoder = new TextEncoder();

let chosen = null; // the name of the selected index, as a Key
let index = null; // its description, once loaded
let search = null; // the latest search: its request body, and a way to cancel it

// The API writes bytes as text, or as {base64}.
const bytesOf = (v) => (v.base64 === undefined ? encoder.encode(v) : Uint8Array.from(atob(v.base64), (c) => c.charCodeAt(0)));
const textOf = (v) => escape(bytesOf(v), '"\\');
const keyOf = (v) => new Key(bytesOf(v), Number(database.value));

// keepDigits is a reviver that preserves integers beyond 2^53, in browsers that provide their source text.
const keepDigits = (_, v, context) => (Number.isInteger(v) && !Number.isSafeInteger(v) && context ? JSON.rawJSON(context.source) : v);

// cell shows a hash value, a distance, or the matches of a JSON path.
function cell(value = '') {
  if (value.base64) return users(`${bytes(bytesOf(value).length)}, binary`);
  const text = [value].flat().map((v) => (typeof v === 'string' ? v : JSON.stringify(v))).join(', ');
  return users(textOf(text.slice(0, maxCellCharacters)) + (text.length > maxCellCharacters ? '…' : ''));
}

function showHits({ total, results }, { offset, scores, return: names }) {
  const values = results.map((r) => new Map(Object.entries({ ...r.fields, ...r.distances })));
  const columns = names.filter((name) => values.some((v) => v.has(name)));
  const rows = results.map((r, i) => [keyLink(keyOf(r.key ?? { base64: r.keyBase64 })),
    ...columns.map((name) => cell(values[i].get(name))), ...(scores ? [Number(r.score).toPrecision(3)] : [])]);
  const titles = ['Key', ...columns.map((name) => users(textOf(name))), ...(scores ? ['#Score'] : [])];
  fill(byID('hits'), rows.length ? table(titles, rows) : empty(total ? 'No more results.' : 'No documents match.'));
  say(byID('hits-note'), rows.length ? `${count(offset + 1)}–${count(offset + rows.length)} of ${plural(total, 'result')}` : '');
  byID('hits-next').disabled = offset + pageHits >= total;
}

function stopSearch() {
  search?.running.abort();
  search = null;
  byID('hits-back').disabled = byID('hits-next').disabled = true;
  say(byID('query-problem'), '');
}

function clearHits(problem = '') {
  fill(byID('hits'));
  say(byID('hits-note'), '');
  say(byID('query-problem'), problem);
}

async function run(body) {
  stopSearch();
  const mine = { body, running: new AbortController() };
  search = mine;
  say(byID('hits-note'), index.building ? 'Waiting for the index to be built…' : 'Searching…');
  try {
    const answer = await ask(`v1/search?database=${database.value}`, { method: 'POST', body: JSON.stringify(body), signal: mine.running.signal });
    const text = await answer.text();
    if (mine === search) showHits(JSON.parse(text, keepDigits), body);
  } catch (problem) {
    if (mine === search) clearHits(problem.message);
  }
  if (mine === search) byID('hits-back').disabled = body.offset === 0;
}

// returned lists the columns to ask for. It guesses the names of distances; the node omits names that do not exist.
function returned(query, sortBy) {
  const distances = [...index.fields.filter((f) => f.vector).map((f) => `__${f.name}_score`),
    ...Array.from(query.matchAll(/AS[\s:]+(\w+)/gi), (match) => match[1])];
  const fields = index.fields.filter((f) => !f.vector).slice(0, maxColumns).map((f) => f.name);
  return [...new Set([...fields, sortBy ?? [], distances].flat())];
}

function submit() {
  const query = byID('query').value.trim() || '*';
  const sortBy = index.fields[byID('sort').value]?.name;
  byID('descending').disabled = !sortBy;
  try {
    run({
      index: index.name, query, params: JSON.parse(byID('params').value.trim() || '{}', keepDigits), return: returned(query, sortBy),
      sortBy, descending: Boolean(sortBy) && byID('descending').checked, offset: 0, limit: pageHits,
      scores: !sortBy && query !== '*' && !/\[\s*KNN\s/i.test(query),
    });
  } catch (problem) {
    stopSearch();
    clearHits(`The parameters are not valid JSON: ${problem.message}`);
  }
}

function fieldRow({ name, path, type, noIndex, vector: v }) {
  const details = [textOf(path) !== textOf(name) && textOf(path), v && `${v.algorithm}, ${v.dim} × ${v.type}, ${v.metric}`, noIndex && 'NOINDEX'];
  return [[users(textOf(name)), el('small', {}, details.filter(Boolean).join(', '))], badge(type)];
}

function showIndex(next) {
  const first = !index;
  index = next;
  const fact = (name, ...value) => el('div', {}, el('dt', {}, name), el('dd', {}, ...value));
  fill(byID('index-facts'), ...[
    fact('Status', index.building ? badge(`Building, ${Math.floor(100 * index.progress)}%`, 'warning') : badge('Ready', 'good')),
    fact('Keys', users(index.prefixes.map((prefix) => `${textOf(prefix)}*`).join(' ')), ' ', badge(index.on)),
    index.filter && fact('Filter', users(textOf(index.filter))),
    !index.building && fact('Size', `${plural(index.documents, 'document')}, ${bytes(index.bytes)}`),
    index.failures && fact('Not indexed', index.failures > 1 ? `${count(index.failures)} keys, such as ` : '', keyLink(keyOf(index.failedKey ?? '')), el('small', {}, textOf(index.failure))),
  ].filter(Boolean));
  Object.assign(byID('index-progress'), { hidden: !index.building, value: index.progress });
  fill(byID('index-fields'), table(['Field', '#Type'], index.fields.map(fieldRow)));
  const order = byID('sort').value;
  fill(byID('sort'), el('option', { value: '' }, 'Best match first'),
    ...index.fields.flatMap((f, i) => (f.vector ? [] : el('option', { value: i }, `Sort by ${textOf(f.name)}`))));
  byID('sort').value = order; // replacing the options selects the last one
  byID('index').hidden = byID('results').hidden = false;
  if (first) submit();
}

function choose(name) {
  chosen = name;
  index = null;
  stopSearch();
  clearHits();
  byID('query-form').reset();
  byID('index').hidden = byID('results').hidden = true;
}

function showNames(names) {
  if (!names.some((name) => name.query === chosen?.query)) choose(names[0] ?? null);
  fill(byID('index-list'), ...names.map((name) => el('button', {
    type: 'button', value: name.query, 'aria-pressed': String(name.query === chosen.query),
    click() {
      choose(name);
      refresh();
    },
  }, users(name.text))));
  byID('no-indexes').hidden = names.length > 0;
}

const refresh = poll(['indexes'], refreshMs, async () => {
  const number = database.value;
  try {
    const { indexes } = await askJSON(`v1/indexes?database=${number}`);
    if (number !== database.value) return;
    showNames(indexes.map(keyOf));
    const asked = chosen;
    const next = asked && await askJSON(`v1/index?database=${number}&name=${asked.name}`);
    if (next && asked === chosen) showIndex(next);
    say(byID('index-problem'), '');
  } catch (problem) {
    say(byID('index-problem'), problem.message);
  }
});

database.append(...databaseOptions());
database.addEventListener('change', () => {
  choose(null);
  fill(byID('index-list'));
  refresh();
});
byID('query-form').addEventListener('submit', (event) => {
  event.preventDefault();
  submit();
});
for (const id of ['sort', 'descending']) byID(id).addEventListener('change', submit);
for (const [id, step] of [['hits-back', -pageHits], ['hits-next', pageHits]]) {
  byID(id).addEventListener('click', () => run({ ...search.body, offset: search.body.offset + step }));
}
