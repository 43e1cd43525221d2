// The problems of the cluster. The node computes them; the console only displays them.

import { now } from './api.js';
import { badge, byID, duration, el, fill, plural, say, timestamp } from './dom.js';

let shown = ''; // the list in view, as JSON

// showState sets the badge that every page has.
export function showState(mood, text) {
  byID('state').dataset.mood = mood;
  fill(byID('state'), el('a', { href: '#/overview' }, text));
}

// withCommands formats the quoted commands in a text as code.
const withCommands = (text) => text.split(/'(katakv [^']*)'/).map((part, i) => (i % 2 ? el('code', {}, part) : part));

function row(p) {
  return el('li', { 'data-kind': p.kind, 'data-mood': p.severity },
    badge(p.severity === 'critical' ? 'Critical' : 'Warning'),
    el('div', {}, el('h3', {}, p.summary), el('p', {}, p.cause ?? ''),
      el('small', {}, 'Since ', timestamp(p.since), el('span', { class: 'age' }))),
    el('p', {}, el('small', {}, 'Risk'), p.risk),
    el('p', {}, el('small', {}, 'Action'), ...withCommands(p.action)));
}

export function showProblems({ problems }) {
  const list = byID('problems');
  const healthy = problems.length === 0;
  showState(healthy ? 'good' : problems[0].severity, healthy ? 'Healthy' : plural(problems.length, 'problem'));
  if (shown !== JSON.stringify(problems)) {
    shown = JSON.stringify(problems);
    list.replaceChildren(...(healthy ? [el('li', { 'data-mood': 'good' }, 'No problems detected.')] : problems.map(row)));
  }
  list.querySelectorAll('.age').forEach((age, i) => {
    say(age, problems[i].orEarlier ? ' or earlier' : ` (${duration(now() - Date.parse(problems[i].since))} ago)`);
  });
}
