// Elements. Data from the cluster becomes text or an attribute, never HTML.

const svgNames = new Set(['svg', 'rect', 'line', 'circle', 'path']);

// el creates an element. Attributes whose value is a function become event listeners. Children that are not nodes
// become text.
export function el(name, attributes = {}, ...children) {
  const node = svgNames.has(name)
    ? document.createElementNS('http://www.w3.org/2000/svg', name)
    : document.createElement(name);
  for (const [key, value] of Object.entries(attributes)) {
    if (typeof value === 'function') node.addEventListener(key, value);
    else if (value !== undefined && value !== false) node.setAttribute(key, value === true ? '' : value);
  }
  node.append(...children);
  return node;
}

export const byID = (id) => document.getElementById(id);

// users wraps text that users wrote. Whatever characters it has, it cannot change the direction of the line or the
// width of the page.
export const users = (text) => el('bdi', { title: text }, text);

// say sets the text of an element only if it differs, because screen readers announce each change.
export function say(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

export const count = (n) => Math.round(n).toLocaleString('en');

export const plural = (n, one, many = `${one}s`) => `${count(n)} ${n === 1 ? one : many}`;

// short formats a number with about two digits.
export function short(n) {
  if (n === 0) return '0';
  return n < 0.995 ? n.toFixed(2) : n < 9.95 ? n.toFixed(1) : count(n);
}

export function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  for (; n >= 999.5 && unit < units.length - 1; unit++) n /= 1024;
  return `${unit === 0 ? count(n) : short(n)} ${units[unit]}`;
}

export const node = (id) => `n${id}`;
export const leader = (id) => (id ? `leader ${node(id)}` : 'no leader');
export const shard = (id) => `s${id}`;

// duration formats milliseconds with the two largest units: 45s, 3m 20s, 2d 4h.
export function duration(ms) {
  const s = Math.max(0, Math.floor(ms / 1000));
  const parts = [[s / 86400, 'd'], [(s / 3600) % 24, 'h'], [(s / 60) % 60, 'm'], [s % 60, 's']];
  return parts.slice(parts.findIndex(([n]) => n >= 1)).slice(0, 2).map(([n, unit]) => Math.floor(n) + unit).join(' ').replace(/ 0.$/, '');
}

export const clock = (time) => new Date(time).toLocaleTimeString('en-GB');

// timestamp shows a local time, with its date unless that is today.
export function timestamp(time) {
  const date = new Date(time);
  const day = date.toDateString() === new Date().toDateString() ? '' : `${date.toLocaleDateString('en', { month: 'short', day: 'numeric' })}, `;
  return el('time', { datetime: date.toISOString(), title: date.toISOString() }, day + clock(date));
}

export const badge = (text, mood) => el('span', { class: 'badge', 'data-mood': mood }, text);

export const empty = (text) => el('p', { class: 'empty' }, text);

// fill replaces the children of an element only if they differ, which preserves the selection and the focus.
export function fill(parent, ...children) {
  const next = parent.cloneNode();
  next.append(...children);
  if (!next.isEqualNode(parent)) parent.replaceChildren(...next.childNodes);
}

// table builds a table. A cell is one child or a list of children. A title that begins with # marks a numeric column.
// A title may also be an element.
export function table(titles, rows) {
  const row = (tag, cells) => el('tr', {}, ...cells.map((cell, i) => el(tag, { class: titles[i][0] === '#' && 'number' }, ...[cell].flat())));
  return el('table', {}, el('thead', {}, row('th', titles.map((title) => title.replace?.('#', '') ?? title))),
    el('tbody', {}, ...rows.map((cells) => row('td', cells))));
}

// showTile fills one of the tiles at the top of the overview.
export function showTile(name, value, ...details) {
  const [, large, small] = byID(`tile-${name}`).children;
  fill(large, value);
  fill(small, ...details);
}
