// Recent events of the cluster.

import { askJSON } from './api.js';
import { badge, byID, empty, fill, table, timestamp } from './dom.js';
import { poll } from './pages.js';

const refreshMs = 3000;
const moods = { problem: 'warning', resolved: 'good' };

const row = (e) => [timestamp(e.time), badge(e.kind, moods[e.kind]), e.text];

poll(['overview'], refreshMs, async () => {
  try {
    const { events } = await askJSON('v1/events');
    fill(byID('events'), table(['Time', 'Type', 'Event'], events.map(row)));
  } catch (problem) {
    if (problem.code !== 'silent') fill(byID('events'), empty(problem.message)); // a lost node's last events stay
  }
});
