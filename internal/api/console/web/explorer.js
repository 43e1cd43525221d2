// The key explorer: which key is in view, and the type of a new one.

import { documentType, hideDocument, showDocument } from './document.js';
import { byID } from './dom.js';
import { mayDropDraft } from './draft.js';
import { hideItems, showItems } from './items.js';
import { get, itemsOf, readDocument, readItems } from './reads.js';
import { hideReplicas, locate } from './replicas.js';
import { away, keyInForm, offer, shown, tell, typesShownKey } from './shown.js';
import { keepingText, showValue } from './value.js';
import { settled } from './writes.js';

export const keyURL = (key) => `#/keys?${new URLSearchParams({ database: key.database, key: key.text })}`;

// compare hides the value of the key in view while another key is typed. Unsaved text comes back when the first key is
// typed again.
function compare() {
  const other = shown.key !== null && !typesShownKey();
  if (other !== away()) {
    byID('explorer').classList.remove('other');
    tell(other ? 'Press Get to load this key.' : '');
    byID('explorer').classList.toggle('other', other);
    if (other) hideReplicas();
    else locate();
  }
  offer();
}

// nameShownKey puts the key in view into the form, and into the URL, which a reload keeps.
function nameShownKey() {
  const { key } = shown;
  const database = byID('database');
  byID('key').value = key.text;
  if (Number(database.value) !== key.database) {
    database.value = key.database;
    database.dispatchEvent(new Event('change'));
  }
  if (!byID('keys').hidden) history.replaceState(null, '', keyURL(key));
  compare();
}

// openKey reads a key and keeps it in view.
async function openKey(next) {
  await settled();
  if (!await mayDropDraft()) {
    nameShownKey();
    return;
  }
  if (next.query !== shown.key?.query) {
    hideReplicas();
    shown.readOnly = false;
  }
  shown.key = next;
  byID('store').dataset.key = next.text;
  nameShownKey();
  tell('');
  await Promise.all([get(), locate()]);
}

byID('find').addEventListener('submit', (event) => {
  event.preventDefault();
  try {
    openKey(keyInForm());
  } catch (problem) {
    tell(problem.message, 'critical');
  }
});

byID('select').addEventListener('submit', async (event) => {
  event.preventDefault();
  if (await mayDropDraft()) readDocument(byID('path').value.trim());
});

byID('type').addEventListener('change', () => {
  const type = byID('type').value;
  keepingText(() => {
    hideDocument();
    hideItems();
    if (type === documentType) showDocument({ text: '' });
    else if (type) showItems({ type, elements: 0, items: [] }, itemsOf(shown.key), readItems);
    else showValue(new Uint8Array());
  });
  byID('type').value = type;
  offer();
});

for (const id of ['key', 'database']) byID(id).addEventListener('input', compare);
