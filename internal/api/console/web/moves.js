// Moves under way, and the cluster's settings.

import { byID, bytes, count, duration, el, fill, node, say, shard, timestamp } from './dom.js';
import { propose } from './plan.js';

const defaultDeadAfterMs = 5 * 60e3;

let most = 0; // largest number of moves since they began

// describe returns where a move comes from and goes to, and why.
function describe({ source, target, secondTarget, reason }) {
  const to = [target, secondTarget].filter(Boolean).map(node).join(' and ');
  return [source && `from ${node(source)}`, to && `to ${to}`, reason && `(${reason})`].filter(Boolean).join(' ');
}

// stage returns the progress of a move, or of a replica that is catching up.
function stage(s) {
  const { sentBytes = 0, leftBytes = 0, remainingSeconds = 0 } = s.copy ?? {};
  const all = sentBytes + leftBytes;
  const percent = all > 0 ? ` ${Math.floor((100 * sentBytes) / all)} %` : '';
  const remaining = remainingSeconds > 0 ? `, about ${duration(remainingSeconds * 1e3)} left` : '';
  return `${s.move ?? 'catching up'}${percent}${remaining}`;
}

// moveRow returns the row of a move of the shard s, which is running, planned, or waiting for disk space.
function moveRow(move, s) {
  const state = { planned: 'planned', waiting: 'waits for disk space' }[move.state];
  return el('li', { 'data-state': move.state }, el('b', {}, shard(s.id)), ` ${describe(move)} `, el('small', {}, state ?? stage(s)),
    !state && s.move === 'copying'
      ? el('button', { type: 'button', click: () => propose({ cancelMove: { shard: s.id } }) }, 'Cancel…')
      : '');
}

// moveRows returns the rows of the replicas that are catching up, and then those of the moves.
function moveRows(view) {
  const shards = new Map(view.shards.map((s) => [s.id, s]));
  const catchUps = view.shards.filter((s) => s.copy && !s.move).map((s) => ({ shard: s.id, target: s.copy.node, state: 'running' }));
  return [...catchUps, ...(view.moves ?? [])].map((move) => moveRow(move, shards.get(move.shard)));
}

export function showMoves(view) {
  const open = view.moving + view.planned;
  most = open === 0 ? 0 : Math.max(most, open);
  const held = view.settings.hold ?? false;
  const moves = open > 0 ? `${count(view.moving)} running, ${count(view.planned)} planned` : 'none';
  const missing = view.waiting ? `, ${bytes(view.missingBytes ?? 0)} of disk space missing` : '';
  say(byID('moving'), `Replica moves: ${moves}${missing}${held ? ' (paused)' : ''}`);
  byID('progress').value = most === 0 ? 1 : (most - open) / most;
  byID('progress').classList.toggle('idle', most === 0);
  showSettings(view);
  byID('moves').replaceChildren(...moveRows(view));
  const hold = byID('hold');
  hold.disabled = false;
  say(hold, held ? 'Resume moves…' : 'Pause moves…');
  hold.onclick = () => propose({ setHold: { hold: !held } });
}

// showSettings shows the cluster's settings.
function showSettings(view) {
  const s = view.settings;
  const facts = {
    'Cluster ID': view.cluster,
    Version: [...new Set(view.nodes.map((n) => n.version).filter(Boolean))].join(', '),
    'Feature level': view.featureLevel,
    'Replication factor': s.replicas,
    'Nodes are declared dead after': duration(s.deadAfter / 1e6 || defaultDeadAfterMs),
    'Disk sync': view.sync?.mode ?? 'always',
    Archive: s.archive ?? 'off',
  };
  if (s.follow) facts['Standby of'] = s.follow;
  if (view.followedUntil) facts['Replicated until'] = timestamp(view.followedUntil);
  if (view.sentinelMaster) facts['Sentinel master'] = node(view.sentinelMaster);
  if (view.preferredNode) facts['Leaders are concentrated on'] = node(view.preferredNode);
  for (const { database, maxBytes, eviction } of s.limits ?? []) {
    if (maxBytes > 0) {
      const name = { 16: 'Database 0 of the plain port', 17: 'All databases' }[database] ?? `Database ${database}`;
      facts[name] = `up to ${bytes(maxBytes)}, ${eviction}`;
    }
  }
  fill(byID('settings'), ...Object.entries(facts).map(([name, value]) => el('div', {}, el('dt', {}, name), el('dd', {}, value))));
}
