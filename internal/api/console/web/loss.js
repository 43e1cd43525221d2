// The question before a change destroys something that the user has not edited, or discards an edit.

import { byID, say, users } from './dom.js';

const dialog = byID('loss');

// agree asks a question about the key or item with a name. It returns whether the user has clicked the verb.
export function agree(verb, what, name) {
  say(byID('loss-title'), `${verb} ${what}?`);
  say(byID('loss-agree'), verb);
  byID('loss-key').replaceChildren(users(name));
  dialog.returnValue = '';
  dialog.showModal();
  return new Promise((resolve) => {
    dialog.addEventListener('close', () => resolve(dialog.returnValue === 'agreed'), { once: true });
  });
}

byID('loss-leave').addEventListener('click', () => dialog.close());
byID('loss-agree').addEventListener('click', () => dialog.close('agreed'));
