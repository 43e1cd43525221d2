// Text in the editor that is not stored yet. Nothing replaces it without a question.

import { byID } from './dom.js';
import { agree } from './loss.js';

let edited = false;

// dropDraft is called once the form's content is stored, or replaced.
export function dropDraft() {
  edited = false;
}

export function keepDraft() {
  edited = true;
}

export const hasDraft = () => edited;

// mayDropDraft returns whether the form may be replaced.
export const mayDropDraft = async () => !edited || agree('Discard', 'your edit', byID('store').dataset.key);

for (const id of ['name', 'value']) byID(id).addEventListener('input', keepDraft);

addEventListener('beforeunload', (event) => {
  if (edited) event.preventDefault();
});
