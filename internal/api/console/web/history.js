// Charts of the last hour. Nodes record the points, so the charts are complete when the page opens.

import { askJSON } from './api.js';
import { Chart } from './chart.js';
import { byID, bytes, el, fill, node, say } from './dom.js';
import { poll } from './pages.js';

const refreshMs = 5000;
const maxLines = 8; // as many as there are colors; larger clusters are shown in groups
const hour = 3600;
const minute = 60;

const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 2 }).format;
const size = { format: bytes, least: 2 << 20, base: 1024 };

const charts = [
  { title: 'Throughput', unit: 'ops/s', fields: ['opsPerSecond'], format: compact, least: 10 },
  { title: 'p99 latency', unit: 'ms, writes / reads (dotted)', fields: ['writeP99Ms', 'readP99Ms'], format: compact, least: 1 },
  { title: 'Errors', unit: 'error replies/s', fields: ['errorsPerSecond'], format: compact, least: 1 },
  { title: 'CPU', unit: '100% is one core', fields: ['cpuCores'], format: (cores) => `${Math.round(100 * cores)}%`, least: 0.1 },
  { title: 'Memory', unit: 'resident', fields: ['memoryBytes'], ...size },
  { title: 'Disk', unit: 'data directory', fields: ['diskBytes'], ...size },
].map((metric) => new Chart(metric));

const groups = byID('chart-nodes');
const known = new Map(); // by node: its points, which stay in view after it has failed
let loaded = { query: '', at: 0, failed: '' }; // the last response

function merge({ node: id, points }, now) {
  const older = (known.get(id) ?? []).filter((p) => p.time > now - hour && p.time < (points[0]?.time ?? Infinity));
  known.set(id, [...older, ...points]);
}

function draw({ series, now, stepSeconds }) {
  const oldest = Math.min(now - minute, ...series.map((s) => known.get(s.node)[0]?.time ?? now));
  const from = Math.max(oldest, now - byID('range').value);
  const shown = series.map((s) => ({ node: s.node, points: known.get(s.node).filter((p) => p.time >= from && p.time <= now) }));
  for (const chart of charts) chart.draw({ series: shown, from, to: now, step: stepSeconds });
}

const refresh = poll(['overview'], refreshMs, async () => {
  const query = groups.value;
  if (!query) return;
  try {
    const recent = query === loaded.query && Date.now() - loaded.at < 6 * refreshMs;
    const history = await askJSON(`v1/history?${query}&last=${recent ? minute : hour}s`);
    const failed = history.series.filter((s) => s.error).map((s) => node(s.node)).join(', ');
    // A node that has returned may have older points: the next request is for the whole hour.
    loaded = { query, at: recent && failed !== loaded.failed ? 0 : Date.now(), failed };
    for (const series of history.series) merge(series, history.now);
    draw(history);
    say(byID('charts-note'), failed && `No data from ${failed}`);
  } catch (problem) {
    say(byID('charts-note'), problem.message);
  }
});

// chartNodes updates the groups of nodes that the charts can show.
export function chartNodes({ nodes }) {
  const before = groups.value;
  const options = [];
  for (let i = 0; i < nodes.length; i += maxLines) {
    const ids = nodes.slice(i, i + maxLines).map((n) => n.id);
    options.push(el('option', { value: ids.map((id) => `node=${id}`).join('&') }, `${node(ids[0])} to ${node(ids.at(-1))}`));
  }
  fill(groups, ...options);
  groups.hidden = options.length < 2;
  if (groups.value !== before) refresh();
}

byID('charts').append(...charts.map((chart) => chart.root));
byID('range').addEventListener('change', refresh);
groups.addEventListener('change', refresh);
