// Signing in and out. The login is in a cookie that scripts cannot read.

import { ask, askJSON, signOut } from './api.js';
import { byID, say } from './dom.js';

const console = new URL(`.${location.hash}`, location.href);

byID('signin').addEventListener('submit', async (event) => {
  event.preventDefault();
  const form = new FormData(event.target);
  say(byID('problem'), '');
  try {
    await ask('v1/session', { method: 'POST', body: JSON.stringify({ user: form.get('user'), password: form.get('password') }) });
    location.replace(console);
  } catch (problem) {
    say(byID('problem'), problem.code === 'auth' ? 'Invalid user name or password.' : problem.message);
    byID('password').select();
  }
});

byID('leave').addEventListener('click', () => signOut().catch((problem) => say(byID('problem'), problem.message)));

askJSON('v1/session').then(({ user, signedIn }) => {
  say(byID('state'), signedIn ? `Signed in as ${user}` : '');
  byID('leave').hidden = !signedIn;
}).catch((problem) => {
  if (problem.code !== 'auth') say(byID('problem'), problem.message);
});
