// The table of nodes, and the totals at the top of the overview.

import { badge, byID, bytes, count, el, fill, node, plural, short, showTile } from './dom.js';
import { propose } from './plan.js';
import { leads } from './shards.js';

const rows = new Map(); // by node id

function makeRow(id) {
  const number = () => el('td', { class: 'number' }, '–');
  const cells = {
    name: el('th'), status: el('td'), address: el('td'),
    reads: number(), writes: number(), lag: number(), disk: number(), leaders: number(),
  };
  const buttons = el('td', { class: 'number' });
  const root = el('tr', { class: 'node', 'data-node': id }, ...Object.values(cells), buttons);
  byID('nodes').append(root);
  return { ...cells, buttons, root };
}

const show = (cell, value, detail = '') => fill(cell, value, el('small', {}, detail));

function status(n) {
  if (n.state === 'dead') return badge('Dead', 'critical');
  if (n.silent) return badge('Unreachable', 'critical');
  if (n.diskNearlyFull) return badge('Disk nearly full', 'warning');
  if (n.slowDisk || n.slowNetwork) return badge(n.slowDisk ? 'Slow disk' : 'Slow network', 'warning');
  if (n.unreliableNetwork) return badge('Unreliable network', 'warning');
  if (n.state === 'draining') return badge(n.replicas > 0 ? 'Draining' : 'Drained');
  return n.lagging ? badge('Catching up', 'warning') : badge('Up', 'good');
}

function actions({ id, state, replicas }) {
  const button = (label, step) => el('button', { type: 'button', click: () => propose(step) }, label);
  const remove = state !== 'active' && replicas === 0 ? [button('Remove…', { removeNode: { id } })] : [];
  if (state === 'draining') return [button('Undrain…', { setNodeState: { id } }), ...remove];
  return remove.length > 0 ? remove : [button('Drain…', { setNodeState: { id, state: 'draining' } })];
}

export function showNodes(view) {
  for (const n of view.nodes) {
    if (!rows.has(n.id)) rows.set(n.id, makeRow(n.id));
    const row = rows.get(n.id);
    row.root.classList.toggle('silent', Boolean(n.silent));
    show(row.name, el('b', {}, node(n.id)), n.id === view.self ? 'this node' : '');
    fill(row.status, status(n));
    show(row.address, n.addresses.plain, n.zone);
    show(row.leaders, count(leads(n, view)), `of ${plural(n.replicas, 'replica')}`);
    fill(row.buttons, ...actions(n));
  }
  for (const [id, row] of rows) {
    if (!view.nodes.some((n) => n.id === id)) {
      row.root.remove();
      rows.delete(id);
    }
  }
  const up = view.nodes.filter((n) => !n.silent && n.state !== 'dead').length;
  showTile('nodes', `${up} of ${view.nodes.length}`, `Replication factor ${view.settings.replicas}`);
}

export function showLoads(loads) {
  const total = { reads: 0, writes: 0 };
  for (const load of loads.filter((l) => rows.has(l.node))) {
    const row = rows.get(load.node);
    for (const kind of ['reads', 'writes']) {
      const r = load[kind];
      total[kind] += r?.perSecond ?? 0;
      show(row[kind], r ? `${count(r.perSecond)}/s` : '–', r?.perSecond ? `p50 ${short(r.p50Ms)}, p99 ${short(r.p99Ms)} ms` : '');
    }
    row.root.title = load.problem ?? '';
    show(row.lag, load.problem ? '–' : count(load.lagEntries));
    const free = load.data?.totalBytes ? `${bytes(load.data.freeBytes)} free` : 'free space unknown';
    show(row.disk, ...(load.problem ? ['–'] : [bytes(load.data.bytes), free]));
  }
  if (loads.some((load) => load.reads)) {
    showTile('ops', `${count(total.reads + total.writes)} ops/s`, `${count(total.reads)} reads/s, ${count(total.writes)} writes/s`);
  }
}
