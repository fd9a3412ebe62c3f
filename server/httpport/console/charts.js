// The charts of a node's history: one figure a chart, a few lines in it, all over the same time.

import { bytes, clock, count, percent, span, trim, usec } from './format.js';
import { $, make, paint, svg } from './page.js';

const ratio = (part, rest) => (f) => f[part] + f[rest] > 0 ? f[part] / (f[part] + f[rest]) : NaN;
const busy = (name) => (f) => f[name] > 0 ? f[name] : NaN; // there is no time where nothing was called
const figure = (name) => (f) => f[name];
const perSecond = (n) => `${bytes(n)}/s`;

// charts: title, how values are written, and the lines, the most important one first. top: the
// scale ends there. least: the smallest top of the scale.
const charts = [
  { title: 'Commands per second', write: count, lines: [['', figure('commands_per_second')]] },
  { title: 'Latency', write: usec, lines: [['p99', busy('p99_usec')], ['p50', busy('p50_usec')], ['p99.9', busy('p999_usec')]] },
  { title: 'Hit ratio of the cluster', write: percent, top: 1, clustered: true, lines: [['', ratio('cluster_hits_per_second', 'cluster_misses_per_second')]] },
  { title: 'Hit ratio', write: percent, top: 1, clustered: false, lines: [['', ratio('hits_per_second', 'misses_per_second')]] },
  { title: 'Memory used', write: bytes, lines: [['', figure('memory_used')], ['resident', figure('memory_resident')]] },
  { title: 'Keys evicted per second', write: count, lines: [['', figure('evicted_per_second')], ['expired', figure('expired_per_second')]] },
  { title: 'Clients', write: count, lines: [['', figure('clients')], ['blocked', figure('blocked_clients')]] },
  { title: 'CPU cores in use', write: (n) => n.toFixed(2), least: 0.1, lines: [['', figure('processors')]] },
  { title: 'Sent to clients', write: perSecond, lines: [['', figure('bytes_out_per_second')], ['received', figure('bytes_in_per_second')]] },
  { title: 'Errors per second', write: count, lines: [['', figure('errors_per_second')]] },
  { title: 'Replication lag, entries', write: count, clustered: true, lines: [['', figure('lag_entries')]] },
  { title: 'Forwarded commands per second', write: count, clustered: true, lines: [['', figure('forwarded_per_second')]] },
  { title: 'Partitions without a leader', write: count, clustered: true, lines: [['', figure('partitions_leaderless')]] },
];

const colours = ['var(--accent)', 'var(--accent2)', 'var(--accent3)'];
const height = 72;

// roundUp returns the top of a chart's scale: a round number that is at least peak, and whose half is round too.
function roundUp(peak, { write, least = 2 }) {
  const n = Math.max(peak, least);
  if (write === bytes || write === perSecond) return 2 ** Math.ceil(Math.log2(n));
  const power = 10 ** Math.floor(Math.log10(n));
  return power * [1, 2, 4, 6, 8, 10].find((factor) => factor * power >= n);
}

let shown = null; // what is drawn: times in s, from, to, values by chart and line
let pointed = null; // share of the width that the pointer is at

// build makes the charts of a node that is alone, or in a cluster.
export function build(into, clustered) {
  into.replaceChildren(...charts.filter((c) => (c.clustered ?? clustered) === clustered).map((c) => {
    c.figures = c.lines.map(() => make('span'));
    const [first, ...others] = c.lines.map(([name], i) => make('span', {}, paint(make('i'), { background: colours[i] }), c.figures[i], name && ` ${name}`));
    c.svg = svg('svg', { preserveAspectRatio: 'none' });
    c.peak = make('small');
    c.from = make('span');
    c.scale = make('div', { className: 'scale' });
    const plot = make('div', { className: 'plot' }, c.scale, c.svg);
    plot.addEventListener('pointermove', (e) => point((e.clientX - plot.getBoundingClientRect().left) / plot.clientWidth));
    plot.addEventListener('pointerleave', () => point(null));
    return make('div', { className: 'chart' }, make('h3', {}, c.title, c.peak), make('p', {}, first, ...others), plot, make('div', { className: 'axis' }, c.from, make('span', { textContent: 'now' })));
  }));
}

// draw shows columns of /api/v1/history, and where problems began. most: seconds that a chart
// shows; fewer of a node that was started since.
export function draw(columns, problems, most) {
  const { time, figures, step_seconds: step } = columns;
  const to = time.at(-1) ?? 0;
  const width = Math.min(most, Math.max(most / 6, to - (time[0] ?? to)));
  const from = to - width;
  const at = time.map((_, i) => Object.fromEntries(Object.entries(figures).map(([name, column]) => [name, column[i]])));
  shown = { time, from, to, step };
  for (const c of charts) {
    if (!c.svg) continue;
    c.values = c.lines.map(([, value]) => at.map(value));
    const peak = c.top ?? Math.max(...c.values.flat().filter(Number.isFinite), 0);
    c.peak.textContent = peak > 0 && !c.top ? `peak ${c.write(peak)}` : '';
    c.svg.setAttribute('viewBox', `0 0 ${width} ${height}`);
    const marks = problems.filter((t) => t > from && t <= to).map((t) => svg('line', { class: 'event', x1: t - from, x2: t - from, y1: 0, y2: height }));
    const top = c.top ?? roundUp(peak, c);
    c.scale.replaceChildren(...[trim(c.write(top)), trim(c.write(top / 2)), '0'].map((text) => make('span', {}, text)));
    const grid = [0, height / 2].map((y) => svg('line', { class: 'grid', x1: 0, x2: width, y1: y, y2: y }));
    const lines = c.values.map((v, i) => svg('path', { d: path(v, top), stroke: colours[i] }));
    c.svg.replaceChildren(...grid, ...marks, ...lines.reverse());
  }
  read();
}

// path breaks where steps are missing, and where a value is none.
function path(values, top) {
  const { time, from, step } = shown;
  let d = '';
  let last = -Infinity;
  values.forEach((v, i) => {
    if (!Number.isFinite(v) || time[i] < from) return;
    const y = height * (1 - v / top);
    d += `${time[i] - last > 2.5 * step ? 'M' : 'L'}${time[i] - from},${y.toFixed(1)}`;
    last = time[i];
  });
  return d;
}

function point(share) {
  pointed = share;
  read();
}

// read writes the figures of the time that is pointed at, of now else.
function read() {
  if (!shown || shown.time.length === 0) return;
  const { time, from, to } = shown;
  const wanted = pointed === null ? to : from + pointed * (to - from);
  const i = time.reduce((best, t, k) => Math.abs(t - wanted) < Math.abs(time[best] - wanted) ? k : best, 0);
  for (const c of charts) {
    if (!c.svg) continue;
    c.figures.forEach((e, k) => { e.textContent = Number.isFinite(c.values[k][i]) ? c.write(c.values[k][i]) : '–'; });
    c.svg.querySelector('.pointer')?.remove();
    if (pointed !== null) c.svg.append(svg('line', { class: 'pointer', x1: time[i] - from, x2: time[i] - from, y1: 0, y2: height }));
    c.from.textContent = `${span(to - from)} ago`;
  }
  $('pointed').textContent = pointed === null ? '' : `at ${clock(1000 * time[i])}`;
}
