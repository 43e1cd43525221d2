// JSON documents. Their text is only indented, never parsed: JSON.parse would round 64-bit integers and reorder members.

import { byID, say } from './dom.js';
import { lost, maxShownBytes, showLines } from './value.js';

export const documentType = 'ReJSON-RL';

const previewBytes = 16 << 10; // of a document that is too large to edit
const maxIndent = 20; // levels; deeper ones would multiply the size of the text

export const documentPath = (key) => `v1/json/?${key.query}`;

export const showsDocument = () => byID('explorer').classList.contains('document');

// showsSelection reports whether the box holds the result of a path, which must not be saved as the document.
export const showsSelection = () => byID('explorer').classList.contains('selection');

// indent formats compact JSON, which may be truncated. Invisible characters become JSON escapes.
function indent(text) {
  let depth = 0;
  const newline = () => `\n${'  '.repeat(Math.min(depth, maxIndent))}`;
  const visible = text.replace(new RegExp(lost, 'gu'), (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`);
  return visible.replace(/"[^"\\]*(?:\\.[^"\\]*)*"?|\{\}|\[\]|[{}[\],:]/g, (token) => {
    switch (token) {
      case '{': case '[': depth++; return token + newline();
      case '}': case ']': depth--; return newline() + token;
      case ',': return token + newline();
      case ':': return ': ';
      default: return token;
    }
  });
}

// receiveDocument returns the text of an answer, or only its beginning if it is too large to edit.
export async function receiveDocument(answer) {
  const blob = await answer.blob();
  const truncated = blob.size > maxShownBytes;
  return { length: blob.size, truncated, text: await (truncated ? blob.slice(0, previewBytes) : blob).text() };
}

// showDocument shows a document, or what a path selects. Only a complete document can be edited.
export function showDocument({ text, truncated }, path = '') {
  byID('explorer').classList.add('document');
  byID('explorer').classList.toggle('selection', path !== '');
  showLines(indent(text) + (truncated ? '…' : ''), truncated || path !== '', '{"name": "Alice"}');
  const whole = truncated ? 'Too large to edit here: select a path, or download it' : 'Document';
  say(byID('value-label'), path ? 'Selection (read-only)' : whole);
}

export function hideDocument() {
  byID('explorer').classList.remove('document', 'selection');
  byID('path').value = '';
}
