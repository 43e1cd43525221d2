// The console as a whole: it receives the node's stream of cluster states, and passes them to the parts that show them.

import './activity.js';
import { ask, askJSON, mark, root, signIn, signInPage, signOut } from './api.js';
import { byID, el, fill, node, say } from './dom.js';
import { hasDraft } from './draft.js';
import './events.js';
import { chartNodes } from './history.js';
import './keys.js';
import { showMoves } from './moves.js';
import { showLoads, showNodes } from './nodes.js';
import { showProblems, showState } from './problems.js';
import './search.js';
import { showShards } from './shards.js';

const retryMs = 2000;
const silenceMs = 10000; // the node sends an event every second

let view = null; // the latest state of the cluster
let stream = null;
let retry = 0;
let watchdog = 0;

// notify explains why there is no current state of the cluster.
function notify(mood, state, ...text) {
  showState(mood, state);
  fill(byID('notice'), ...text);
  byID('notice').hidden = false;
}

// elsewhere returns links to the consoles of the other nodes.
function elsewhere() {
  const links = (view?.nodes ?? []).filter((n) => n.id !== view.self)
    .map((n) => el('a', { href: `${location.protocol}//${n.addresses.http}/console/` }, node(n.id)));
  return links.length === 0 ? [] : [' Other nodes: ', ...links.flatMap((link) => [link, ' '])];
}

const disconnected = () => notify('critical', 'Disconnected', 'The connection to this node is lost. The data shown is out of date.', ...elsewhere());

// explain finds out why the stream failed, which EventSource does not reveal. If the login has expired, ask redirects.
async function explain() {
  const problem = await ask('v1/node').catch((failure) => failure);
  if (problem.code === 'no-permission') notify('', 'Limited access', `The cluster state is hidden. ${problem.message}.`);
  else if (problem.code === 'foreign-page') signIn(); // behind a proxy, a password is needed
  else if (problem.code !== 'auth' && stream.readyState !== EventSource.OPEN) disconnected();
}

// Going to the page for signing in would lose unsaved text. Another tab shares the cookie with this one.
document.addEventListener('signed-out', (event) => {
  if (!hasDraft()) return;
  event.preventDefault();
  const link = el('a', { href: signInPage, target: '_blank' }, 'Sign in in a new tab');
  notify('warning', 'Signed out', 'Your session has ended. ', link, ', then save your edit here.');
});

function connect() {
  clearTimeout(retry);
  stream?.close();
  stream = new EventSource(`${root}v1/watch?${mark}`);
  stream.addEventListener('cluster', (event) => {
    view = JSON.parse(event.data);
    document.title = `KataKV ${node(view.self)}`;
    byID('notice').hidden = true;
    byID('separate').hidden = view.settings.plainDatabase0 !== 'single';
    for (const show of [showProblems, showNodes, chartNodes, showShards, showMoves]) show(view);
  });
  stream.addEventListener('load', (event) => {
    byID('notice').hidden = true;
    showLoads(JSON.parse(event.data));
    showProblems(view); // their ages have changed
    expectEvent();
  });
  stream.addEventListener('waiting', () => {
    notify('warning', 'No cluster', 'This node is not part of a cluster yet. Its log says what it is waiting for.');
  });
  stream.addEventListener('error', () => {
    clearTimeout(watchdog);
    explain();
    if (stream.readyState === EventSource.CLOSED) retry = setTimeout(connect, retryMs); // otherwise the browser reconnects by itself
  });
}

// expectEvent detects a node that hangs, whose stream stays open.
function expectEvent() {
  clearTimeout(watchdog);
  watchdog = setTimeout(disconnected, silenceMs);
}

// Browsers allow few connections to one origin, so a hidden page closes its stream.
document.addEventListener('visibilitychange', () => {
  if (document.hidden) {
    clearTimeout(retry);
    clearTimeout(watchdog);
    stream.close();
  } else {
    connect();
  }
});

connect();
byID('leave').addEventListener('click', () => signOut().catch((problem) => alert(`Sign-out failed: ${problem.message}`)));
byID('user').addEventListener('click', (event) => {
  event.currentTarget.hash = location.hash;
});
askJSON('v1/session').then(({ user, everything, signedIn, changesCluster }) => {
  for (const group of document.querySelectorAll('fieldset.changes')) group.disabled = !changesCluster;
  byID('user').hidden = !signedIn && user === 'default' && everything; // no password is needed
  say(byID('user'), signedIn || user !== 'default' ? user : 'Sign in');
  byID('leave').hidden = !signedIn;
}).catch(() => {}); // the stream reports failures
