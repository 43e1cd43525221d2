// The shard map: a row for each node, all slots from left to right, and a block wherever the node has a replica.

import { byID, count, el, leader, node, plural, say, shard } from './dom.js';

const slots = 16384;

let view = null;
let chosen = -1; // index into the shards with slots; -1: none

const ranges = () => view.shards.filter((s) => s.slots);
const range = (s) => [s.slots.first, s.slots.last];

// leaderOf returns the node that leads a shard, or zero. The cluster's view has the last known one, even if that is lost.
const leaderOf = (s, { nodes }) => (s.down || nodes.some((n) => n.id === s.leader && n.silent) ? 0 : s.leader);

// leads returns how many shards a node leads.
export const leads = (n, cluster) => cluster.shards.filter((s) => s.leader === n.id && leaderOf(s, cluster)).length;

function role(s, replica, silent) {
  if (silent.has(replica.node)) return 'silent';
  if (s.down) return 'down';
  if (replica.learner || replica.leaving) return 'moving';
  return s.leader === replica.node ? 'leader' : 'voter';
}

const mark = (kind) => el('rect', { class: kind, y: 0, height: 1, width: 0 });

function blocks(id, silent) {
  const made = [];
  for (const s of ranges()) {
    const replica = s.replicas.find((r) => r.node === id);
    if (!replica) continue;
    const [first, last] = range(s);
    const gap = Math.min(30, (last - first) / 8);
    made.push(el('rect', { class: role(s, replica, silent), x: first, width: last + 1 - first - gap, y: 0, height: 1 }));
  }
  return made;
}

function rowOf(n, silent) {
  const meta = view.shards.find((s) => !s.slots);
  const replica = meta?.replicas.find((r) => r.node === n.id);
  return [
    el('b', {}, node(n.id)),
    el('i', { class: replica ? role(meta, replica, silent) : 'none', title: 's0: cluster map' }),
    el('svg', { viewBox: `0 0 ${slots} 1`, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
      ...blocks(n.id, silent), mark('chosen')),
    el('span', {}, count(leads(n, view))),
    el('span', {}, count(n.replicas)),
  ];
}

const zoneOf = (n) => n.zone ?? '';

// rows returns a row for each node. Nodes of one zone are together, since they may fail together.
function rows(silent) {
  const zones = [...new Set(view.nodes.map(zoneOf))].sort();
  if (zones.length < 2) return view.nodes.flatMap((n) => rowOf(n, silent));
  return zones.flatMap((zone) => [
    el('h3', {}, zone ? `zone ${zone}` : 'no zone'),
    ...view.nodes.filter((n) => zoneOf(n) === zone).flatMap((n) => rowOf(n, silent)),
  ]);
}

// spread returns a warning if the loss of one zone can take more than one replica of a shard.
function spread() {
  const zones = new Map(view.nodes.map((n) => [n.id, zoneOf(n)]));
  if (new Set(zones.values()).size < 2) return '';
  const crowded = view.shards.filter((s) => {
    const held = s.replicas.filter((r) => !r.learner && !r.leaving).map((r) => zones.get(r.node));
    return new Set(held).size < held.length;
  });
  return crowded.length === 0 ? ', no two in one zone' : `, ${plural(crowded.length, 'shard')} with two in one zone`;
}

export function showShards(next) {
  view = next;
  const silent = new Set(view.nodes.filter((n) => n.silent).map((n) => n.id));
  const head = ['', '', el('em', {}, `Slots 0 to ${count(slots - 1)}`), 'Leaders', 'Replicas'].map((text) => el('small', {}, text));
  byID('shards').replaceChildren(...head, ...rows(silent));
  say(byID('shards-count'), `${plural(ranges().length, 'data shard')}, ${plural(view.settings.replicas, 'replica')} each${spread()}`);
  place();
}

// place moves the marks to the chosen shard and the key's slot, and describes the shard.
function place() {
  const all = ranges();
  const s = all[chosen];
  const [first, last] = s ? range(s) : [0, -1];
  for (const rect of document.querySelectorAll('#shards .chosen')) {
    rect.setAttribute('x', first);
    rect.setAttribute('width', last + 1 - first);
  }
  if (!s) {
    say(byID('shard'), 'Hover over a shard for details.');
    return;
  }
  const id = leaderOf(s, view);
  const others = s.replicas.filter((r) => r.node !== id).map((r) => node(r.node));
  say(byID('shard'), `${shard(s.id)}: slots ${count(first)} to ${count(last)}, ${s.down ? 'unavailable, ' : ''}${leader(id)}` +
    (others.length > 0 ? `, followers ${others.join(', ')}` : ''));
}

const plot = byID('shards');

plot.addEventListener('pointermove', (event) => {
  const row = event.target.closest('svg');
  if (!row || !view) return;
  const box = row.getBoundingClientRect();
  const slot = Math.floor(((event.clientX - box.left) / box.width) * slots);
  chosen = ranges().findIndex((s) => range(s)[0] <= slot && slot <= range(s)[1]);
  place();
});

plot.addEventListener('keydown', (event) => {
  const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
  if (!step || !view) return;
  event.preventDefault();
  chosen = Math.min(Math.max(chosen + step, 0), ranges().length - 1);
  place();
});
