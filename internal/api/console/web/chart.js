// A line chart of one metric over time, with a line for each node.

import { clock, el, node, say } from './dom.js';

// ceiling returns a round number that is at least n, and whose half is round too. base is 1024 for bytes.
function ceiling(n, base) {
  const unit = base ** Math.floor(Math.log(n) / Math.log(base));
  const decade = unit * 10 ** Math.floor(Math.log10(n / unit));
  const top = decade * ([1, 2, 3, 4, 6, 8].find((step) => step * decade >= n) ?? 10);
  return top >= 1000 * unit ? base * unit : top;
}

const labels = (texts) => texts.map((text) => el('span', {}, text));

export class Chart {
  #metric;
  #data = null;
  #pointer = null; // its position on the time axis, from 0 to 1; null: outside the chart
  #note = el('small');
  #x = el('div', { class: 'x' });
  #y = el('div', { class: 'y' });
  #cursor = el('path', { class: 'cursor' });
  #legend = el('ul', { class: 'legend' });
  #svg = el('svg', {
    viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': 'true',
    pointermove: (event) => this.#inspect(event.offsetX / this.#svg.clientWidth),
    pointerleave: () => this.#inspect(null),
  });

  // A metric has a title, a unit, one or two fields of a point, a format for values, and the least top of its axis.
  constructor(metric) {
    this.#metric = metric;
    this.root = el('section', { class: 'card' }, el('header', {}, el('h3', {}, metric.title), this.#note),
      el('div', { class: 'plot' }, this.#y, this.#svg, this.#x), this.#legend);
  }

  // draw shows { series, from, to, step }. Times are in seconds.
  draw(data) {
    this.#data = data;
    const { series, from, to } = data;
    const { fields, format, least, base = 1000 } = this.#metric;
    const top = ceiling(Math.max(least, ...series.flatMap((s) => s.points.flatMap((p) => fields.map((f) => p[f] ?? 0)))), base);
    const lines = series.flatMap((s, color) => fields.map((field, i) =>
      el('path', { 'data-series': color, class: i > 0 && 'dashed', d: this.#line(s.points, field, top) })));
    this.#svg.replaceChildren(el('path', { class: 'grid', d: 'M0,0H100M0,50H100M0,100H100' }), ...lines, this.#cursor);
    this.#y.replaceChildren(...labels([top, top / 2, 0].map(format)));
    this.#x.replaceChildren(...labels([from, (from + to) / 2, to].map((time) => clock(1000 * time))));
    this.#inspect(this.#pointer);
  }

  // line returns a path that is interrupted where points are missing.
  #line(points, field, top) {
    const { from, to, step } = this.#data;
    return points.filter((p) => field in p).map((p, i, known) => {
      const at = `${((100 * (p.time - from)) / (to - from)).toFixed(2)},${(100 - (100 * p[field]) / top).toFixed(1)}`;
      return i > 0 && p.time - known[i - 1].time < 2 * step ? `L${at}` : `M${at}h0.1`;
    }).join('');
  }

  // inspect shows the values under the pointer in the legend, or else the latest ones.
  #inspect(pointer) {
    this.#pointer = pointer;
    if (!this.#data) return;
    const { series, from, to, step } = this.#data;
    const { fields, format, unit } = this.#metric;
    const time = from + (pointer ?? 1) * (to - from);
    this.#cursor.setAttribute('d', pointer === null ? '' : `M${100 * pointer},0V100`);
    say(this.#note, pointer === null ? unit : `at ${clock(1000 * time)}`);
    this.#legend.replaceChildren(...series.map((s, color) => {
      const point = s.points.findLast((p) => p.time <= time + step / 2 && p.time > time - 2 * step) ?? {};
      const values = fields.map((field) => (field in point ? format(point[field]) : '–'));
      return el('li', {}, el('i', { 'data-series': color }), `${node(s.node)} `, el('b', {}, values.join(' / ')));
    }));
  }
}
