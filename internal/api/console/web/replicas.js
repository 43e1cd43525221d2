// Where the key in view is stored, and the state of each replica.

import { askJSON } from './api.js';
import { byID, count, el, leader, node, say, shard } from './dom.js';
import { poll } from './pages.js';
import { away, offer, shown } from './shown.js';

const followMs = 2000;

const rows = byID('replicas').querySelector('tbody');

function role(place, r) {
  if (r.node === place.leader) return r.problem ? 'last leader' : 'leader';
  return r.learner ? 'learner' : r.leaving ? 'leaving' : 'follower';
}

function replicaRow(place, r, newest) {
  const state = r.problem ? [el('td', { colspan: 2, class: 'problem', title: r.problem }, 'unreachable')]
    : [el('td', { class: (r.revision ?? '') === newest ? '' : 'stale' }, r.revision || 'absent'), el('td', {}, count(r.index))];
  return el('tr', {}, el('th', {}, node(r.node)), el('td', {}, role(place, r)), ...state);
}

function showPlace(place) {
  const answering = place.replicas.filter((r) => !r.problem).sort((a, b) => b.index - a.index);
  const newest = answering[0]?.revision ?? '';
  const changed = answering.length > 0 && shown.revision !== null && newest !== shown.revision;
  const leads = answering.some((r) => r.node === place.leader);
  say(byID('place'), `Slot ${count(place.slot)}, shard ${shard(place.shard)}, ${leader(leads && place.leader)}` +
    (changed ? '. The key has changed since it was loaded' : ''));
  rows.replaceChildren(...place.replicas.map((r) => replicaRow(place, r, newest)));
  shown.readOnly = place.readOnly ?? false;
  offer();
}

export async function locate() {
  const { key } = shown;
  if (!key || away()) return;
  try {
    const place = await askJSON(`v1/locate?${key.query}`);
    if (key === shown.key && !away()) showPlace(place);
  } catch (problem) {
    say(byID('place'), problem.message);
  }
}

export function hideReplicas() {
  rows.replaceChildren();
  say(byID('place'), '');
}

poll(['keys'], followMs, locate);
