// The key that the explorer shows, its requests, and the buttons and messages that follow from its state.

import { ask, keyPath, root } from './api.js';
import { documentPath, showsDocument, showsSelection } from './document.js';
import { byID, say, users } from './dom.js';
import { Key } from './escape.js';
import { addsItem, editsItem, hasItemName, showsItems } from './items.js';
import { showJourney } from './journey.js';
import { ttl } from './ttl.js';
import { canPut, isBlank } from './value.js';

export const shown = {
  key: null,
  revision: null, // for conditional changes; empty: the key was absent; null: not known
  expires: null, // null: never
  type: undefined, // as in a listing, which has none for a string
  elements: 0, // of a collection, or the bytes of a document
  length: 0, // of a string or document, in bytes
  readOnly: false, // the user may not change the key
};

export const keyInForm = () => Key.typed(byID('key').value, Number(byID('database').value));

// typesShownKey reports whether the form holds the name of the key in view.
export function typesShownKey() {
  try {
    return keyInForm().query === shown.key?.query;
  } catch {
    return false;
  }
}

// away reports whether the key in view is hidden, because another one is typed.
export const away = () => byID('explorer').classList.contains('other');

export const valuePath = (key) => (showsDocument() ? documentPath(key) : keyPath(key));

export const revisionOf = (answer) => answer.headers.get('Kata-Revision') ?? '';

// travel sends a request for the key and shows its journey, also if it fails.
export async function travel(method, options, path = keyPath(shown.key)) {
  const { key } = shown;
  const begun = performance.now();
  let answer;
  try {
    answer = await ask(path, { ...options, method, headers: { ...options.headers, 'Kata-Journey': '1' } });
    return answer;
  } catch (problem) {
    answer = problem.answer;
    throw problem;
  } finally {
    showJourney(method, key, answer?.headers.get('Kata-Journey'), performance.now() - begun);
  }
}

// tell shows a result, with the mood 'good' for a change and 'critical' for an error. It names the key if another one
// is typed by now.
export function tell(text, mood = '') {
  const outcome = byID('outcome');
  outcome.dataset.mood = mood;
  if (away()) outcome.replaceChildren(users(shown.key.text), ` ${text}`);
  else say(outcome, text);
}

// offer enables the buttons that are possible for the key in view. Another key must be read first.
export function offer() {
  const { key, revision, expires, readOnly } = shown;
  const got = revision !== null && typesShownKey();
  const exists = got && revision !== '';
  const adds = addsItem() || revision === '';
  const addsNothing = adds && isBlank() && !hasItemName();
  say(byID('put'), addsItem() ? 'Add' : 'Save');
  byID('put').disabled = !got || readOnly || !canPut() || showsSelection() || addsNothing;
  byID('delete').disabled = !exists || readOnly;
  byID('remove').disabled = !editsItem() || readOnly;
  byID('persist').disabled = !expires || readOnly;
  for (const id of ['items-new', 'file', 'new-ttl', 'set-ttl', 'type']) byID(id).disabled = readOnly;
  byID('read-only').hidden = !got || !readOnly;
  byID('select').hidden = !exists || !showsDocument();
  byID('type').hidden = byID('type-label').hidden = !got || exists;
  byID('expiry').hidden = !exists;
  byID('ttl').replaceChildren(ttl(expires));
  const download = byID('download');
  download.toggleAttribute('href', exists && !showsItems() && (!shown.type || showsDocument()));
  if (download.hasAttribute('href')) {
    download.href = `${root}${valuePath(key)}&consistency=${encodeURIComponent(byID('level').value)}`;
    download.download = key.text.replace(/[^\p{L}\p{N}.-]+/gu, '_').slice(0, 60);
  }
}

for (const kind of ['input', 'refilled']) {
  byID('store').addEventListener(kind, () => {
    // A success was about the earlier content, and an offer to insist about the earlier item.
    if (byID('outcome').dataset.mood === 'good' || (kind === 'refilled' && byID('insist'))) tell('');
    offer();
  });
}
