// What clients are doing: the activity page, and the hottest and the largest key on the overview.

import { documentType } from './document.js';
import { askJSON } from './api.js';
import { badge, byID, bytes, count, el, empty, fill, node, plural, say, shard, short, showTile, table, timestamp, users } from './dom.js';
import { Key, parse } from './escape.js';
import { keyLink } from './keys.js';
import { currentPage, poll } from './pages.js';

const refreshMs = 2000;

// The node escapes names, and shortens long ones. A shortened name cannot be opened.
const key = (r) => (r.key.endsWith('...') ? users(r.key) : keyLink(new Key(parse(r.key), r.db), r.key || '""'));
const client = (c) => (c?.name ? [users(c.name), ' ', el('small', {}, c.address)] : [c?.address || '–']);
const length = (r) => (r.type === 'string' || r.type === documentType ? bytes(r.length) : plural(r.length, 'element'));
const percent = (fraction) => `${Math.round(100 * fraction)}%`;
const traffic = (r) => `${bytes(r.bytes_per_second)}/s`;

function share(fraction) {
  const bar = el('i', { class: 'share' });
  bar.style.setProperty('--share', percent(fraction));
  return [percent(fraction), bar];
}

// lists has a description for each list of /v1/activity. needs is the command whose permission the list requires.
const lists = {
  hot_keys: {
    title: 'Hot keys', needs: 'HOTKEYS GET', none: 'No recent traffic.', wide: true,
    columns: ['Key', 'Database', 'Shard', 'Client', '#Ops/s', '#Writes/s', '#Traffic', '#Share of operations'],
    row: (r) => [key(r), r.db, shard(r.shard), client(r.client), short(r.ops_per_second), short(r.writes_per_second), traffic(r), share(r.share)],
  },
  big_keys: {
    title: 'Big keys', needs: 'SCAN', none: 'No big keys found.',
    columns: ['Key', 'Database', 'Type', '#Size'],
    row: (r) => [key(r), r.db, badge(r.type), length(r)],
  },
  cross_shard_scripts: {
    title: 'Cross-shard scripts', hint: 'Faster if their keys share a {hash tag}', needs: 'HOTKEYS GET', none: 'No recent cross-shard scripts.',
    columns: ['Script', 'Example keys', '#Calls/s'],
    row: (r) => [users(r.script), [users(r.keys.join(' ')), el('small', {}, r.undeclared_keys ? ' and undeclared keys' : '')], short(r.calls_per_second)],
  },
  clients: {
    title: 'Busiest clients', needs: 'CLIENT LIST', none: 'No recent traffic.', wide: true,
    columns: ['Client', 'User', 'Node', 'Command', '#Ops/s', '#Traffic', '#Share of operations'],
    row: (r) => [client(r), users(r.user), node(r.node), r.command.toUpperCase(), short(r.ops_per_second), traffic(r), share(r.share)],
  },
  slow_commands: {
    title: 'Slow commands', hint: 'Last 5 minutes', needs: 'SLOWLOG GET', none: 'No slow commands.', wide: true,
    columns: ['Time', 'Command', 'Client', '#Duration'],
    row: (r) => [timestamp(r.time), users(r.command.join(' ')), client(r.client), `${short(r.microseconds / 1000)} ms`],
  },
};

// show displays an activity report. whyEmpty returns the text for a list without rows.
function show(activity, whyEmpty) {
  for (const [name, list] of Object.entries(lists)) {
    fill(byID(name), activity[name]?.length ? table(list.columns, activity[name].map(list.row)) : empty(whyEmpty(name)));
  }
  const [hot, big] = [activity.hot_keys?.[0], activity.big_keys?.[0]];
  if (hot) showTile('hot', key(hot), `${count(hot.ops_per_second)} ops/s (${percent(hot.share)})`, ...(hot.client ? [', client ', ...client(hot.client)] : []));
  else showTile('hot', '–', whyEmpty('hot_keys'));
  if (big) showTile('big', key(big), `${length(big)}, ${big.type}, database ${big.db}`);
  else showTile('big', '–', whyEmpty('big_keys'));
}

byID('activity').append(...Object.entries(lists).map(([name, list]) => el('section', { class: `card ${list.wide ? 'wide' : 'narrow'}` },
  el('header', {}, el('h2', {}, list.title), el('small', {}, list.hint ?? '')), el('div', { id: name, class: 'scroll' }))));

poll(['overview', 'activity'], refreshMs, async () => {
  if (byID('freeze').checked && currentPage() === 'activity') return;
  try {
    const activity = await askJSON('v1/activity');
    const missing = (activity.missing_nodes ?? []).map(node).join(', ');
    show(activity, (name) => {
      if (activity.hidden?.includes(name)) return `Requires the ${lists[name].needs} permission.`;
      return name === 'big_keys' && activity.big_keys_age_seconds < 0 ? 'Scanning…' : lists[name].none;
    });
    say(byID('activity-note'), `${count(activity.ops_per_second)} ops/s, estimated from samples of the last ` +
      `${count(activity.window_seconds)} seconds.${missing && ` No data from ${missing}.`}`);
  } catch (problem) {
    show({}, () => 'Not available.');
    say(byID('activity-note'), problem.message);
  }
});
