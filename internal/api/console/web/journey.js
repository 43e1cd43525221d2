// A journey as a timeline: a row for each step, a lane for each node, and bars for the time that steps take.

import { byID, el, leader, node, short, users } from './dom.js';

const laneWidth = 26;
const rowHeight = 26;

// parse reads the header Kata-Journey: a list of steps, each "name;field=value;...".
function parse(header) {
  return header.split(/,\s*/).map((item) => {
    const [name, ...fields] = item.split(';');
    const step = { name };
    for (const field of fields) {
      const [key, value] = field.split('=');
      step[key] = /^\d+$/.test(value) ? Number(value) : value;
    }
    return step;
  });
}

const texts = {
  received: (s) => (s.peer ? `received from ${node(s.peer)}` : 'received from the client'),
  routed: (s) => `routed to shard s${s.shard}, ${leader(s.peer)}`,
  waiting: () => 'waiting for a leader or a retry',
  forwarded: (s) => `forwarded to ${node(s.peer)}`,
  heard: (s) => `reply received from ${node(s.peer)}`,
  queued: () => 'queued for the core',
  refused: (s) => `rejected by ${node(s.peer ?? s.node)}: ${s.code}`,
  expired: () => 'timed out',
  answered: () => 'replied',
  taken: () => 'dequeued by the core',
  proposed: (s) => `proposed as entry ${s.index} of term ${s.term}`,
  sent: (s) => `sent to ${node(s.peer)}`,
  durable: (s) => (s.peer === s.node ? 'synced locally' : `synced on ${node(s.peer)}`),
  quorum: (s) => `quorum: entry ${s.index} is committed`,
  applied: (s) => `entry ${s.index} applied`,
  'quorum-asked': () => 'confirming leadership with a quorum',
  'leader-asked': (s) => `read index requested from ${node(s.peer)}`,
  confirmed: (s) => `leadership confirmed, read index ${s.index}`,
  leased: (s) => `lease valid, read index ${s.index}`,
  told: (s) => `received read index ${s.index}`,
  behind: (s) => `waiting for entry ${s.index} to be applied`,
  read: (s) => `read at index ${s.index}`,
  'too-slow': () => 'replica is behind, falling back to the leader',
};

const text = (s) => texts[s.name]?.(s) ?? s.name;

// Whether a step sends from its node to the peer, or the other way round.
const outwards = new Set(['forwarded', 'sent', 'leader-asked']);
const inwards = new Set(['heard', 'durable', 'told', 'refused']);

function lanes(step, nodes) {
  const middle = rowHeight / 2;
  const x = (id) => (nodes.indexOf(id) + 0.5) * laneWidth;
  const drawn = nodes.map((id) => el('line', { class: 'lane', x1: x(id), x2: x(id), y1: 0, y2: rowHeight }));
  const from = outwards.has(step.name) ? step.node : inwards.has(step.name) ? step.peer : 0;
  const to = from === step.node ? step.peer : step.node;
  if (from && from !== to && nodes.includes(from) && nodes.includes(to)) {
    const way = Math.sign(x(to) - x(from));
    const tip = x(to) - way * (to === step.node ? 6 : 1);
    drawn.push(el('line', { class: 'way', x1: x(from), x2: tip, y1: middle, y2: middle }));
    drawn.push(el('path', { class: 'tip', d: `M${tip},${middle} l${-way * 6},-3.5 v7 z` }));
  }
  drawn.push(el('circle', { cx: x(step.node), cy: middle, r: 4.5 }));
  const width = nodes.length * laneWidth;
  return el('svg', { width, height: rowHeight, viewBox: `0 0 ${width} ${rowHeight}`, 'aria-hidden': 'true' }, ...drawn);
}

function bar(from, to, total) {
  const width = Math.max(((to - from) / total) * 100, 0.6);
  return el('svg', { class: 'bar', viewBox: '0 0 100 1', preserveAspectRatio: 'none', 'aria-hidden': 'true' },
    el('rect', { x: Math.min((from / total) * 100, 100 - width), y: 0, height: 1, width }));
}

// showJourney shows the steps in the headers of an answer. seenMs is how long the request took for the browser.
export function showJourney(method, key, header, seenMs) {
  const title = [`${method} `, users(key.text), ': '];
  const steps = header ? parse(header).filter((s) => s['at-us'] !== undefined) : [];
  if (steps.length === 0) {
    byID('journey-of').replaceChildren();
    byID('journey').replaceChildren(el('li', { class: 'empty' }, ...title, 'no trace was returned.'));
    return;
  }
  const nodes = [...new Set(steps.flatMap((s) => [s.node, s.peer]).filter(Boolean))].sort((a, b) => a - b);
  const total = Math.max(steps.at(-1)['at-us'], 1);
  const head = el('li', { class: 'head' }, el('span', {}, 'ms'),
    el('span', { class: 'names' }, ...nodes.map((id) => el('b', {}, node(id)))), el('span', { class: 'bar' }), el('span', {}));
  head.querySelector('.names').style.setProperty('--lane', `${laneWidth}px`);
  let before = 0;
  let longest = { took: 0 };
  const rows = steps.map((s) => {
    const at = s['at-us'];
    const took = at - before;
    if (took > longest.took) longest = { took, text: text(s) };
    const row = el('li', { title: s['margin-us'] ? `Reported by another node, accurate to ${short(s['margin-us'] / 1000)} ms` : '' },
      el('time', {}, (at / 1000).toFixed(2)), lanes(s, nodes), bar(before, at, total), el('span', {}, text(s)));
    before = at;
    return row;
  });
  byID('journey-of').replaceChildren(...title, `${short(total / 1000)} ms in the cluster, ${short(seenMs)} ms round trip` +
    (longest.text ? `. Slowest step: ${short(longest.took / 1000)} ms until “${longest.text}”` : ''));
  byID('journey').replaceChildren(head, ...rows);
}
