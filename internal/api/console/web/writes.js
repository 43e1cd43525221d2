// Changes of the key in view. Each requires the revision that was shown, so that no change of others is lost. If the key
// has changed, the user may insist on those that do not replace its whole value.

import { askJSON, binary, now, repliesOf } from './api.js';
import { documentType, showsDocument } from './document.js';
import { byID, bytes, el, plural } from './dom.js';
import { dropDraft } from './draft.js';
import { changeItem, editsByIndex, editsItem, filterType, holds, itemsPath, mayInsist, removeItem, showsItems } from './items.js';
import { agree } from './loss.js';
import { itemsOf, readItems, showAbsent } from './reads.js';
import { locate } from './replicas.js';
import { offer, revisionOf, shown, tell, travel, valuePath } from './shown.js';
import { isUpload, valueToPut } from './value.js';

const controls = ['store', 'collection', 'expiry', 'select'].map(byID);

let running = null; // the change under way

// settled resolves once no change is under way. The key in view must stay the same until then.
export const settled = () => running;

// contents describes what the key holds.
function contents() {
  if (shown.type === filterType) return `a Bloom filter of ${plural(shown.elements, 'item')}`;
  if (shown.type === documentType) return `a JSON document of ${bytes(shown.elements)}`;
  return holds() || `a value of ${bytes(shown.length)}`;
}

// perform makes a change, while the form accepts no input. make gets whether the user insists, and returns a message
// unless the user has canceled. insistence is the label of the button that repeats a change despite a conflict.
function perform(make, insistence, insists = false) {
  running ??= (async () => {
    const focused = document.activeElement;
    tell('');
    for (const part of controls) part.inert = true;
    try {
      const done = await make(insists);
      tell(done ?? 'Nothing was changed.', done ? 'good' : '');
      if (done) document.dispatchEvent(new CustomEvent('key-written', { detail: { ...shown, valueBytes: shown.length } }));
    } catch (problem) {
      showFailure(problem, insistence && (() => perform(make, insistence, true)), insistence);
    }
    running = null;
    for (const part of controls) part.inert = false;
    offer();
    if (document.activeElement === document.body) (focused.disabled ? byID('value') : focused).focus();
    locate();
  })();
}

function showFailure(problem, insist, insistence) {
  const conflict = 'Another client changed the key, or data has expired.';
  if (problem.code !== 'condition-failed') {
    const doubt = problem.outcome === 'unknown' ? ' The write may have been applied: get the key again.' : '';
    tell(problem.message + doubt, 'critical');
  } else if (insist) {
    tell(`${conflict} Get it again, or `, 'critical');
    byID('outcome').append(el('button', { id: 'insist', type: 'button', click: insist }, insistence));
  } else tell(`${conflict} Copy your edit, then get it again.`, 'critical');
}

const condition = () => (shown.revision ? { 'If-Match': `"${shown.revision}"` } : { 'If-None-Match': '*' });

// transact runs commands on the key, and returns its new revision.
async function transact(commands, insists) {
  const { key, revision } = shown;
  const at = binary(key.bytes);
  const all = [...commands, ['KATA', 'TYPE', at]]; // the last command returns the new revision
  const conditions = insists ? [] : [{ keyBase64: at.base64, ...(revision ? { revision } : { absent: true }) }];
  const body = JSON.stringify({ if: conditions, do: all.map((run) => ({ run })) });
  const replies = await repliesOf(await travel('POST', { body }, `v1/kv?database=${key.database}`));
  return replies.at(-1)?.[1] ?? '';
}

// mayUpload returns whether the form may be stored. A file replaces a value without an edit of it.
async function mayUpload() {
  const replaces = isUpload() && (showsItems() ? editsItem() : shown.revision !== '');
  return !replaces || agree('Replace', showsItems() ? 'this item' : contents(), shown.key.text);
}

async function saveValue() {
  const body = valueToPut();
  if (!await mayUpload()) return null;
  const answer = await travel('PUT', { body, headers: condition() }, `${valuePath(shown.key)}&ttl=keep`);
  dropDraft();
  Object.assign(shown, { revision: revisionOf(answer), length: body.size ?? body.length, type: showsDocument() ? documentType : undefined });
  if (showsDocument()) { // it is stored without its indentation
    const page = await askJSON(itemsOf(shown.key)).catch(() => null);
    shown.elements = page?.elements ?? shown.length;
  }
  return `Stored as revision ${shown.revision}.`;
}

async function deleteKey(insists) {
  if (!insists && !await agree('Delete', contents(), shown.key.text)) return null;
  await travel('DELETE', { headers: insists ? {} : condition() });
  showAbsent();
  return 'Deleted.';
}

// writeItems runs commands on the collection, unless they are null, and shows its new state.
async function writeItems(commands, insists) {
  if (!commands) return null;
  const revision = await transact(commands, insists);
  dropDraft();
  if (!revision) {
    showAbsent();
    return 'Removed the last item, which deleted the key.';
  }
  if (!insists) shown.revision = revision; // in case the read fails
  await readItems(itemsPath(), false);
  return `Stored as revision ${revision}.`;
}

async function saveItem(insists) {
  const agreed = await (insists ? mayInsist(shown.key) : mayUpload());
  return writeItems(agreed && await changeItem(shown.key), insists);
}

// writeTTL sets the key's TTL, or removes it if seconds is zero. An unsaved value stays in the form.
async function writeTTL(seconds, insists) {
  const at = binary(shown.key.bytes);
  const revision = await transact([seconds ? ['EXPIRE', at, String(seconds)] : ['PERSIST', at]], insists);
  if (!revision) throw new Error('The key no longer exists.');
  if (!insists) shown.revision = revision; // otherwise the value in the form is out of date
  shown.expires = seconds ? now() + 1000 * seconds : null;
  byID('expiry').reset();
  return seconds ? 'TTL set.' : 'TTL removed.';
}

// An index may name another element once the list has changed.
const forItem = (label) => (editsByIndex() ? '' : label);

byID('store').addEventListener('submit', (event) => {
  event.preventDefault();
  if (byID('put').disabled) return;
  if (showsItems()) perform(saveItem, forItem('save anyway'));
  else perform(saveValue);
});
byID('remove').addEventListener('click', () => perform(async (insists) => {
  const agreed = insists || await agree('Remove', 'this item', shown.key.text);
  return writeItems(agreed && removeItem(shown.key), insists);
}, forItem('remove anyway')));
byID('delete').addEventListener('click', () => perform(deleteKey, 'delete anyway'));
byID('persist').addEventListener('click', () => perform((insists) => writeTTL(0, insists), 'remove the TTL anyway'));
byID('expiry').addEventListener('submit', (event) => {
  event.preventDefault();
  const seconds = byID('new-ttl').valueAsNumber;
  perform((insists) => writeTTL(seconds, insists), 'set the TTL anyway');
});
