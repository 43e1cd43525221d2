// Reading the key in view, whatever its type.

import { ask, keyPath } from './api.js';
import { documentPath, documentType, hideDocument, receiveDocument, showDocument } from './document.js';
import { byID, node, plural } from './dom.js';
import { filterType, hideItems, readFieldTTLs, showItems } from './items.js';
import { offer, revisionOf, shown, tell, travel } from './shown.js';
import { clearValue, receive, showValue } from './value.js';

const pageItems = 50; // items of a collection on one page

export const itemsOf = (key) => `${keyPath(key)}&items=${pageItems}`;

const level = () => ({ headers: { 'Kata-Consistency': byID('level').value } });

// accept records the state of the key from an answer, and tells its size.
function accept(answer, state, size) {
  Object.assign(shown, { revision: revisionOf(answer), expires: answer.headers.get('Kata-Expires') }, state);
  tell(`Revision ${shown.revision}, ${size}. Served by ${node(answer.headers.get('Kata-Node'))}.`);
}

// showAbsent prepares the form to create the key.
export function showAbsent() {
  Object.assign(shown, { revision: '', expires: null, type: undefined, length: 0 });
  hideItems();
  hideDocument();
  showValue(new Uint8Array());
}

export async function get() {
  const { key } = shown;
  showAbsent();
  clearValue();
  shown.revision = null;
  offer();
  try {
    const answer = await travel('GET', level());
    const { bytes, length } = await receive(answer);
    if (key !== shown.key) return; // another key is in view by now
    if (bytes) showValue(bytes);
    else clearValue('Too large to edit here: download it, or upload a replacement.');
    accept(answer, { length }, plural(length, 'byte'));
  } catch (problem) {
    if (key !== shown.key) return;
    if (problem.code === 'wrong-type') await readItems(itemsOf(key));
    else if (problem.code === 'not-found') {
      showAbsent();
      tell('Key not found. Save a value to create it.');
    } else tell(problem.message, 'critical');
  }
  offer();
}

// readItems shows a page of a collection. Without traced, the journey of the last request stays in view.
export async function readItems(path, traced = true) {
  const { key } = shown;
  try {
    const answer = await (traced ? travel('GET', level(), path) : ask(path, level()));
    const page = { ...await answer.json(), database: key.database };
    await readFieldTTLs(key, page);
    if (key !== shown.key) return;
    const { type, elements, revision } = page;
    if (type === documentType) {
      shown.elements = elements;
      await readDocument();
    } else if (type === filterType) {
      clearValue('A Bloom filter does not store its items: test for one with BF.EXISTS.');
      accept(answer, { type, elements, revision }, `Bloom filter of ${plural(elements, 'item')}`);
    } else if (page.items) {
      showItems(page, path, readItems);
      accept(answer, { type, elements, revision }, `${type} of ${plural(elements, 'item')}`);
    } else await get(); // the key holds a string by now
  } catch (problem) {
    if (key !== shown.key) return;
    if (problem.code === 'not-found') await get();
    else tell(problem.message, 'critical');
  }
  offer();
}

// readDocument shows the document in view, or what a path selects of it.
export async function readDocument(path = '') {
  const { key } = shown;
  try {
    const answer = await travel('GET', level(), documentPath(key) + (path && `&path=${encodeURIComponent(path)}`));
    const received = await receiveDocument(answer);
    if (key !== shown.key) return;
    hideItems();
    showDocument(received, path);
    accept(answer, { type: documentType, length: received.length }, `${plural(received.length, 'byte')} of JSON`);
  } catch (problem) {
    if (key === shown.key) tell(problem.message, 'critical');
  }
  offer();
}
