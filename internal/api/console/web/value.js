// The value of a key, to read and change. Only a value that was shown completely can be stored: bytes that nobody edits
// stay as they are.

import { byID, bytes as size, say } from './dom.js';
import { dropDraft, hasDraft, keepDraft, mayDropDraft } from './draft.js';
import { escape, parse } from './escape.js';

export const maxShownBytes = 256 << 10; // larger values would block the browser; they are downloaded and uploaded as files

const box = byID('value');
const escapes = byID('escapes');
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }); // keep a byte-order mark
const encoder = new TextEncoder();

// Characters that a text box would change, such as carriage returns, or not show.
export const lost = /(?![\n\t])\p{Cc}|[\p{Zl}\p{Zp}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff]/u;

let put = null; // returns the bytes that PUT stores; null: not known
let uploaded = false; // the content is from a file

function textOf(bytes) {
  try {
    const text = decoder.decode(bytes);
    return lost.test(text) ? null : text;
  } catch {
    return null;
  }
}

const escapedLines = (bytes) => escape(bytes, '\n"');

const bytesOf = () => (escapes.checked ? parse(box.value) : encoder.encode(box.value));

// set puts a text into the box, or shows why there is none.
function set(text, escaped, why = '') {
  box.value = text;
  box.placeholder = why;
  box.readOnly = why !== '';
  escapes.checked = escaped;
  escapes.disabled = box.readOnly;
}

// begin is called for new content, which the user has not edited yet.
function begin(bytes) {
  put = bytes;
  uploaded = false;
  dropDraft();
}

// keepingText calls replace, and then restores the text that the user has typed, or the chosen file.
export function keepingText(replace) {
  const before = { text: box.value, escaped: escapes.checked, why: box.readOnly ? box.placeholder : '', put, uploaded, edited: hasDraft() };
  replace();
  if (!before.edited) return;
  if (before.why) set('', false, before.why);
  box.value = before.text;
  escapes.checked = before.escaped; // the text must keep its meaning, also in a form that needs no escapes
  if (before.escaped) escapes.disabled = false;
  ({ put, uploaded } = before);
  keepDraft();
}

// showValue shows bytes as text, with escapes if they are not plain text. Line feeds are line breaks in both cases.
export function showValue(bytes, example = '') {
  const text = textOf(bytes);
  set(text ?? escapedLines(bytes), text === null);
  box.placeholder = example;
  begin(bytesOf);
}

// showEscaped shows text with escapes that cannot be changed, such as the fields of an entry.
export function showEscaped(text) {
  showLines(text, true);
  escapes.checked = true;
}

// showLines shows text that has escapes of its own, such as JSON. If it is fixed, PUT has nothing to store.
export function showLines(text, fixed, example = '') {
  set(text, false);
  box.placeholder = example;
  box.readOnly = fixed;
  escapes.disabled = true;
  begin(fixed ? null : bytesOf);
}

// clearValue shows no value. PUT then has nothing to store.
export function clearValue(why) {
  set('', false, why);
  begin(null);
}

export const canPut = () => put !== null;

export const isBlank = () => box.value === '' && !uploaded;

// isUpload reports whether the form holds a file that is not stored yet.
export const isUpload = () => uploaded && hasDraft();

// valueToPut returns bytes or a file. It throws an error if an escape is wrong.
export const valueToPut = () => put();

export const bytesToPut = async () => new Uint8Array(await new Response(put()).arrayBuffer());

// escapedToPut returns the content with escapes. An escaped line feed then differs from a line break.
export const escapedToPut = async () => (escapes.checked ? box.value : escapedLines(await bytesToPut()));

// receive returns the length of the value in an answer, and the value itself if it is small enough to show.
export async function receive(answer) {
  const length = Number(answer.headers.get('Content-Length'));
  if (length > maxShownBytes) {
    await answer.body.cancel();
    return { length };
  }
  const bytes = new Uint8Array(await answer.arrayBuffer());
  return bytes.length > maxShownBytes ? { length: bytes.length } : { length: bytes.length, bytes };
}

function fail(text) {
  byID('outcome').dataset.mood = 'critical';
  say(byID('outcome'), text);
}

escapes.addEventListener('change', () => {
  escapes.checked = !escapes.checked; // the text was not converted
  try {
    const bytes = bytesOf();
    const text = textOf(bytes);
    if (!escapes.checked) set(escapedLines(bytes), true);
    else if (text !== null) set(text, false);
    else fail('The value has bytes that only escapes can show.');
  } catch (problem) {
    fail(problem.message);
  }
});

byID('file').addEventListener('change', async (event) => {
  const [file] = event.target.files;
  event.target.value = ''; // allows to choose the same file again
  if (!file || (!isBlank() && !await mayDropDraft())) return;
  if (file.size > maxShownBytes) {
    clearValue(`${file.name}, ${size(file.size)}: press Save to store it.`);
    put = () => file;
  } else {
    showValue(new Uint8Array(await file.arrayBuffer()));
  }
  uploaded = true;
  box.dispatchEvent(new Event('input', { bubbles: true }));
});
