// The key explorer: where a key is stored, the state of each replica, reading and writing.

import { Problem, ask, askJSON, keyPath, now, root } from './api.js';
import { documentPath, documentType, hideDocument, receiveDocument, showDocument, showsDocument, showsSelection } from './document.js';
import { byID, bytes as size, count, el, node, plural, say, shard, users } from './dom.js';
import { Key } from './escape.js';
import { binary, changeItem, filterType, hideItems, holds, itemsPath, removeItem, showItems, showsItems } from './items.js';
import { showJourney } from './journey.js';
import { agree } from './loss.js';
import { poll } from './pages.js';
import { ttl } from './ttl.js';
import { canPut, clearValue, maxShownBytes, receive, showValue, valueToPut } from './value.js';

const followMs = 2000;
const pageItems = 50; // items of a collection on one page

let key = null; // the key in view, whose replicas are kept up to date
let writing = false;
let revision = null; // for a conditional PUT or DELETE; empty: the key was absent; null: not known
let expires = null; // when the key expires; null: never
let showsFilter = false;
let elements = 0; // of a collection, or the bytes of a document
let length = 0; // of a string or document, in bytes

const itemsOf = (at) => `${keyPath(at)}&items=${pageItems}`;
const valuePath = (at) => (showsDocument() ? documentPath(at) : keyPath(at));
const keyInForm = () => Key.typed(byID('key').value, Number(byID('database').value));
const form = byID('find');
const rows = byID('replicas').querySelector('tbody');

function replicaRow(place, r, newest) {
  const role = r.node === place.leader ? (r.problem ? 'last leader' : 'leader') : r.learner ? 'learner' : r.leaving ? 'leaving' : 'follower';
  const state = r.problem ? el('td', { colspan: 2, class: 'problem', title: r.problem }, 'unreachable')
    : [el('td', { class: (r.revision ?? '') === newest ? '' : 'stale' }, r.revision || 'absent'), el('td', {}, count(r.index))];
  return el('tr', {}, el('th', {}, node(r.node)), el('td', {}, role), ...[state].flat());
}

async function locate() {
  const asked = key;
  const place = await (await ask(`v1/locate?${asked.query}`)).json();
  if (asked !== key || away()) return; // another key is in view by now
  const latest = place.replicas.filter((r) => !r.problem).sort((a, b) => b.index - a.index)[0];
  const newest = latest?.revision ?? '';
  const changed = latest && revision !== null && newest !== revision;
  say(byID('place'), `Slot ${count(place.slot)}, shard ${shard(place.shard)}, leader ${node(place.leader)}` +
    (changed ? '. The key has changed since it was loaded' : ''));
  rows.replaceChildren(...place.replicas.map((r) => replicaRow(place, r, newest)));
}

poll(['keys'], followMs, async () => {
  if (key && !away()) await locate().catch((problem) => say(byID('place'), problem.message));
});

// travel sends a request for the key and shows its journey, also if it fails.
async function travel(method, options, path = keyPath(key)) {
  const asked = key;
  const begun = performance.now();
  let answer;
  try {
    answer = await ask(path, { ...options, method, headers: { ...options.headers, 'Kata-Journey': '1' } });
    return answer;
  } catch (problem) {
    answer = problem.answer;
    throw problem;
  } finally {
    showJourney(method, asked, answer?.headers.get('Kata-Journey'), performance.now() - begun);
  }
}

const revisionOf = (answer) => answer.headers.get('Kata-Revision') ?? '';

// typed returns the key in the form, or nothing if it is not valid.
function typed() {
  try {
    return keyInForm();
  } catch {
    return null;
  }
}

// away reports whether the form holds another key than the one in view.
const away = () => byID('explorer').classList.contains('other');

// forget clears everything that is shown about a key.
function forget() {
  rows.replaceChildren();
  say(byID('outcome'), 'Press Get to load this key.');
  say(byID('place'), '');
}

// compare hides the value of the key in view while another key is typed. Unsaved text comes back when the first key is
// typed again.
function compare() {
  const other = key !== null && typed()?.query !== key.query;
  if (other === away()) return;
  byID('explorer').classList.toggle('other', other);
  say(byID('outcome'), '');
  if (other) forget();
  else locate().catch((problem) => say(byID('place'), problem.message));
}

// tell shows the result of a change. It names the key if another one is typed by now.
function tell(text) {
  if (away()) byID('outcome').replaceChildren(users(key.text), ` ${text}`);
  else say(byID('outcome'), text);
}

// offer enables the buttons that are possible for the key in view. Another key must be read first.
function offer() {
  const got = revision !== null && typed()?.query === key.query;
  byID('put').disabled = !got || !canPut() || showsSelection();
  byID('select').hidden = !got || revision === '' || !showsDocument();
  byID('delete').disabled = !got || revision === '';
  byID('type').hidden = byID('type-label').hidden = !got || revision !== ''; // an existing key has a type already
  byID('expiry').hidden = !got || revision === '';
  byID('persist').disabled = !expires;
  byID('ttl').replaceChildren(ttl(expires));
  const download = byID('download');
  download.toggleAttribute('href', got && revision !== '' && !showsItems() && !showsFilter);
  if (download.hasAttribute('href')) {
    download.href = `${root}${valuePath(key)}&consistency=${encodeURIComponent(byID('level').value)}`;
    download.download = key.text.replace(/[^\p{L}\p{N}.-]+/gu, '_').slice(0, 60);
  }
}

async function get() {
  const asked = key;
  clearValue();
  hideItems();
  hideDocument();
  showsFilter = false;
  revision = null;
  expires = null;
  length = 0;
  offer();
  try {
    const answer = await travel('GET', { headers: { 'Kata-Consistency': byID('level').value } });
    const value = await receive(answer);
    if (asked !== key) return; // another key is in view by now
    const { bytes } = value;
    length = value.length;
    revision = revisionOf(answer);
    expires = answer.headers.get('Kata-Expires');
    if (bytes) showValue(bytes);
    else clearValue('Too large to edit here: download it, or upload a replacement.');
    tell(`Revision ${revision}, ${plural(length, 'byte')}. Served by ${node(answer.headers.get('Kata-Node'))}.`);
  } catch (problem) {
    if (asked !== key) return;
    if (problem.code === 'wrong-type') {
      await readItems(itemsOf(asked));
      return;
    }
    if (problem.code === 'not-found') {
      revision = '';
      showValue(new Uint8Array());
    }
    tell(problem.code === 'not-found' ? 'Key not found. Save a value to create it.' : problem.message);
  }
  offer();
}

// readItems shows a page of a collection. send is travel if the journey of this request shall be shown, otherwise ask.
async function readItems(path, send = (at, options) => travel('GET', options, at)) {
  const asked = key;
  try {
    const answer = await send(path, { headers: { 'Kata-Consistency': byID('level').value } });
    const page = await answer.json();
    if (asked !== key) return;
    if (page.type === documentType) {
      elements = page.elements;
      await readDocument();
      return;
    }
    if (page.type === filterType) {
      ({ revision, elements } = page);
      showsFilter = true;
      expires = answer.headers.get('Kata-Expires');
      clearValue('A Bloom filter does not store its items: test for one with BF.EXISTS.');
      const by = node(answer.headers.get('Kata-Node'));
      tell(`Revision ${revision}, Bloom filter of ${plural(page.elements, 'item')}. Served by ${by}.`);
      offer();
      return;
    }
    if (!page.items) { // the key holds a string by now
      await get();
      return;
    }
    ({ revision, elements } = page);
    expires = answer.headers.get('Kata-Expires');
    showItems({ ...page, database: asked.database }, path, readItems);
    const by = node(answer.headers.get('Kata-Node'));
    tell(`Revision ${revision}, ${page.type} of ${plural(page.elements, 'item')}. Served by ${by}.`);
  } catch (problem) {
    if (asked !== key) return;
    if (problem.code === 'not-found') {
      await get();
      return;
    }
    tell(problem.message);
  }
  offer();
}

// readDocument shows the document in view, or what a path selects of it.
async function readDocument(path = '') {
  const asked = key;
  try {
    const target = documentPath(asked) + (path && `&path=${encodeURIComponent(path)}`);
    const answer = await travel('GET', { headers: { 'Kata-Consistency': byID('level').value } }, target);
    const received = await receiveDocument(answer);
    if (asked !== key) return;
    length = received.length;
    revision = revisionOf(answer);
    expires = answer.headers.get('Kata-Expires');
    hideItems();
    showDocument(received, path);
    tell(`Revision ${revision}, ${plural(length, 'byte')} of JSON. Served by ${node(answer.headers.get('Kata-Node'))}.`);
  } catch (problem) {
    if (asked === key) tell(problem.message);
  }
  offer();
}

// measureDocument reads the size of a saved document, which is stored without its indentation.
async function measureDocument() {
  const asked = key;
  const page = await askJSON(itemsOf(asked)).catch(() => null); // the size is only for the key list
  if (page && asked === key) elements = page.elements;
}

byID('select').addEventListener('submit', (event) => {
  event.preventDefault();
  readDocument(byID('path').value.trim());
});

// openKey reads a key and keeps it in view.
async function openKey(next) {
  if (next.query !== key?.query) forget();
  key = next;
  byID('key').value = key.text;
  byID('explorer').classList.remove('other');
  await Promise.all([get(), locate().catch((problem) => say(byID('place'), problem.message))]);
}

form.addEventListener('submit', (event) => {
  event.preventDefault();
  try {
    openKey(keyInForm());
  } catch (problem) {
    say(byID('outcome'), problem.message);
  }
});

byID('type').addEventListener('change', () => {
  const type = byID('type').value;
  hideDocument();
  if (type === documentType) {
    hideItems();
    byID('type').value = type;
    showDocument({ text: '' });
  } else if (type) showItems({ type, elements: 0, items: [] }, itemsOf(key), readItems);
  else {
    hideItems();
    showValue(new Uint8Array());
  }
});

for (const id of ['key', 'database']) {
  byID(id).addEventListener('input', () => {
    compare();
    offer();
  });
}
byID('store').addEventListener('input', offer);

// write changes the key only if it is still at the revision that was shown, so that no change of others is lost.
async function write(method, body) {
  const asked = key;
  const condition = revision ? { 'If-Match': `"${revision}"` } : { 'If-None-Match': '*' };
  await alone(body, async () => {
    // The expiry time of the key stays as it is.
    const answer = await travel(method, { body, headers: condition }, valuePath(asked) + (method === 'PUT' ? '&ttl=keep' : ''));
    if (body && showsDocument()) await measureDocument();
    if (asked !== key) return; // the revision belongs to the earlier key
    revision = method === 'DELETE' ? '' : revisionOf(answer);
    length = body?.size ?? body?.length ?? 0;
    if (!revision) {
      if (!canPut() || showsDocument()) showValue(new Uint8Array());
      hideItems();
      hideDocument();
    }
    tell(revision ? `Stored as revision ${revision}.` : 'Deleted.');
  });
}

// transact runs commands if the key is still at the revision that was shown. It returns the new revision.
async function transact(asked, commands) {
  const at = binary(asked.bytes);
  const all = [...commands, ['KATA', 'TYPE', at]]; // the last command returns the new revision
  const body = { if: [{ keyBase64: at.base64, ...(revision ? { revision } : { absent: true }) }], do: all.map((run) => ({ run })) };
  const { results } = await (await travel('POST', { body: JSON.stringify(body) }, `v1/kv?database=${asked.database}`)).json();
  const { error } = results.find((result) => result.error) ?? {};
  if (error) throw new Problem(error.message, error.code, error.outcome);
  return results.at(-1).reply?.[1] ?? '';
}

// writeTTL sets the key's TTL, or removes it if seconds is zero. An unsaved value stays in the form.
async function writeTTL(seconds) {
  const asked = key;
  await alone(false, async () => {
    const at = binary(asked.bytes);
    const next = await transact(asked, [seconds ? ['EXPIRE', at, String(seconds)] : ['PERSIST', at]]);
    if (asked !== key) return;
    revision = next;
    expires = seconds ? now() + 1000 * seconds : null;
    byID('expiry').reset();
    tell(seconds ? 'TTL set.' : 'TTL removed.');
  });
}

// writeItems changes the collection that was shown.
async function writeItems(commands) {
  const asked = key;
  await alone(true, async () => {
    const next = await transact(asked, await commands());
    if (asked !== key) return;
    revision = next;
    if (next) await readItems(itemsPath(), ask);
    else {
      hideItems();
      showValue(new Uint8Array());
    }
    tell(next ? `Stored as revision ${next}.` : 'Removed the last item, which deleted the key.');
  });
}

// alone makes a change and shows the error if it fails. It does nothing while another change is under way.
async function alone(body, make) {
  if (writing) return; // a second click would use an old revision
  writing = true;
  const asked = key;
  try {
    await make();
    if (asked !== key) return;
    if (revision === '') expires = null;
    document.dispatchEvent(new CustomEvent('key-written', { detail: { key, revision, expires, valueBytes: length, elements } }));
  } catch (problem) {
    if (asked !== key) return;
    tell(problem.code === 'condition-failed'
      ? `Another client changed the key. ${body ? 'Copy your edit, then get' : 'Get'} it again.`
      : problem.outcome === 'unknown' ? `${problem.message} The write may have been applied: get the key again.` : problem.message);
  } finally {
    writing = false;
  }
  if (revision === '' && document.activeElement === byID('delete')) byID('put').focus(); // the key is gone: there is nothing left to delete
  offer();
  await locate().catch((problem) => say(byID('place'), problem.message));
}

byID('store').addEventListener('submit', (event) => {
  event.preventDefault();
  try {
    if (showsItems()) writeItems(() => changeItem(key));
    else write('PUT', valueToPut());
  } catch (problem) {
    say(byID('outcome'), problem.message);
  }
});
byID('delete').addEventListener('click', async () => {
  const asked = key;
  const lost = showsFilter ? 'a Bloom filter' : holds() || (length > maxShownBytes ? `a value of ${size(length)}` : '');
  if ((!lost || await agree(asked, lost)) && asked === key) write('DELETE');
});
byID('remove').addEventListener('click', () => writeItems(() => removeItem(key)));
byID('persist').addEventListener('click', () => writeTTL(0));
byID('expiry').addEventListener('submit', (event) => {
  event.preventDefault();
  writeTTL(byID('new-ttl').valueAsNumber);
});
