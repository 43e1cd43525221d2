// TTLs that count down.

import { now } from './api.js';
import { duration, el, say } from './dom.js';
import { poll } from './pages.js';

const left = (at) => (at > now() ? duration(at - now()) : 'expired');

// ttl returns an element with the time until expires, which is absent for a persistent key.
export function ttl(expires) {
  if (!expires) return el('span', { class: 'empty' }, 'none');
  const at = new Date(expires);
  if (Number.isNaN(at.getTime())) return el('span', {}, 'after the year 9999');
  return el('span', { 'data-expires': at.getTime(), title: at.toISOString() }, left(at));
}

poll(['keys'], 1000, () => {
  for (const span of document.querySelectorAll('[data-expires]')) say(span, left(Number(span.dataset.expires)));
});
