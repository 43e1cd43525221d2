// The plan of a change of the cluster. The change is made only after a click.

import { change } from './api.js';
import { byID, bytes, count, duration, el, node, plural, say, shard, table } from './dom.js';

const dialog = byID('plan');

let step = null; // the change in view
let plan = null;

const fromTo = (n, field, format) => `${format(n.before[field])} → ${format(n.after[field])}`;

function effort({ moves, waiting = [], cost, spare }) {
  if (moves.length === 0) return waiting.length === 0 ? 'No replica has to move.' : 'No replica can move yet.';
  const copies = moves.filter((move) => move.target).length;
  const size = cost ? `Copying ${bytes(cost.bytes)} takes about ${duration(Math.max(cost.seconds, 1) * 1e3)}.` : 'Their size is not known yet.';
  return [
    `${plural(copies, 'replica')} will be copied, and ${count(moves.length - copies)} removed.`, copies > 0 && size,
    spare > 0 && `Meanwhile, all shards tolerate the failure of any ${plural(spare, 'node')}.`,
  ].filter(Boolean).join(' ');
}

function moveCells(move, note = move.reason ?? '') {
  const [source, target] = [move.source, move.target].map((id) => (id ? node(id) : '–'));
  return [shard(move.shard), source, target, move.bytes === undefined ? '–' : bytes(move.bytes), note];
}

function tables({ nodes, moves, waiting = [] }) {
  if (moves.length + waiting.length === 0) return [];
  return [
    table(['Node', '#Replicas', '#Leaders', '#Data'],
      nodes.map((n) => [node(n.id), fromTo(n, 'replicas', count), fromTo(n, 'leads', count), fromTo(n, 'bytes', bytes)])),
    table(['Shard', 'From', 'To', '#Size', 'Reason'],
      [...moves.map((move) => moveCells(move)), ...waiting.map((move) => moveCells(move, 'waits for disk space'))]),
  ];
}

function show(title, text = '', risks = [], details = []) {
  say(byID('plan-title'), title);
  say(byID('plan-moves'), text);
  byID('plan-risks').replaceChildren(...risks.map((risk) => el('li', {}, risk)));
  byID('plan-details').replaceChildren(...details);
  say(byID('plan-problem'), '');
}

function showPlan() {
  const stops = step.removeNode ? [`${node(step.removeNode.id)} stops, and cannot start again with the same data directory`] : [];
  show(`${plan.summary[0].toUpperCase()}${plan.summary.slice(1)}?`, effort(plan), [...stops, ...plan.risks], tables(plan));
}

// propose shows the plan of a change.
export async function propose(wanted) {
  step = wanted;
  show('Planning…');
  byID('plan-apply').disabled = true;
  dialog.showModal();
  try {
    const answer = await change(wanted, false);
    if (step !== wanted) return; // the user has opened another plan
    plan = answer;
    showPlan();
    byID('plan-apply').disabled = false;
  } catch (problem) {
    show('Change rejected');
    say(byID('plan-problem'), problem.message);
  }
}

const kindOf = (risk) => risk.replace(/\d+/g, '');

// apply makes the change, unless it has a risk that the user has not seen. It does not require the plan's epoch, because
// each step of a running move begins another one.
async function apply() {
  const seen = plan.risks.map(kindOf);
  plan = await change(step, false);
  if (plan.risks.some((risk) => !seen.includes(kindOf(risk)))) {
    showPlan();
    throw new Error('The cluster has changed, and nothing was applied. Check the new plan.');
  }
  await change({ ...plan.change, epoch: undefined }, true);
  dialog.close();
}

byID('plan-leave').addEventListener('click', () => dialog.close());
byID('plan-apply').addEventListener('click', async () => {
  byID('plan-apply').disabled = true;
  await apply().catch((problem) => say(byID('plan-problem'), problem.message));
  byID('plan-apply').disabled = false;
});
