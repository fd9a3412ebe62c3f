// The view of /api/v1/advice: predicted hit ratios, the reasons for misses, and advice.

import { count, percent, roundBytes, span } from './format.js';
import { $, bar, fill, make, mark, paint, svg, update } from './page.js';

const otherColours = ['#d97706', '#6d7fe0', '#c2589b', 'var(--grey)'];
const states = { collecting: 'too little data', unreliable: 'no reliable prediction', off: 'switched off', unavailable: 'unavailable' };

// The horizontal axis is logarithmic, from a quarter to four times the current memory.
const x = (memory) => `${50 + 25 * Math.log2(memory)}%`;

function withText(tag, attributes, text) {
  const e = svg(tag, attributes);
  e.textContent = text;
  return e;
}

// scaleOf returns round percentages that enclose some ratios, and a function that places a ratio between them.
function scaleOf(ratios) {
  const [least, most] = [100 * Math.min(...ratios), 100 * Math.max(...ratios)];
  const step = most - least > 50 ? 20 : most - least > 20 ? 10 : 5;
  const top = Math.max(Math.ceil(most / step), 2) * step;
  const bottom = Math.min(Math.floor(least / step) * step, top - 2 * step);
  return {
    ticks: Array.from({ length: (top - bottom) / step + 1 }, (_, i) => bottom + i * step),
    y: (ratio) => `${100 * (top - 100 * ratio) / (top - bottom)}%`,
  };
}

function axes(points, { ticks, y }) {
  return [
    ...ticks.flatMap((t) => [
      svg('line', { class: 'grid', x1: 0, x2: '100%', y1: y(t / 100), y2: y(t / 100) }),
      withText('text', { x: -10, y: y(t / 100), dy: 4, 'text-anchor': 'end' }, `${t} %`),
    ]),
    ...points.map((p) => withText('text', { x: x(p.memory), y: '100%', dy: 20, 'text-anchor': 'middle' }, roundBytes(p.maxmemory))),
    svg('line', { class: 'grid', x1: x(1), x2: x(1), y1: 0, y2: '100%' }),
  ];
}

function curve({ points, colour, current }, y) {
  const group = svg('g', { stroke: colour, fill: colour, 'stroke-width': current ? 2.5 : 1.25 });
  points.forEach((p, i) => {
    const from = points[Math.max(i - 1, 0)];
    group.append(
      svg('line', { class: p.warming ? 'warming' : '', x1: x(from.memory), y1: y(from.hit_ratio), x2: x(p.memory), y2: y(p.hit_ratio) }),
      svg('circle', { cx: x(p.memory), cy: y(p.hit_ratio), r: 2 }));
  });
  return group;
}

function prediction(p) {
  const value = p.range ? `${Math.round(100 * p.range.low)}–${Math.round(100 * p.range.high)}` : (100 * p.hit_ratio).toFixed(1);
  return `${p.warming ? '≥ ' : ''}${value}`;
}

function drawCurves(a) {
  const curves = [
    ...a.curves.filter((c) => c.policy === a.policy).map((c) => ({ ...c, current: true, colour: 'var(--accent)' })),
    ...a.curves.filter((c) => c.policy !== a.policy).map((c, i) => ({ ...c, colour: otherColours[i % otherColours.length] })),
  ];
  const points = curves.flatMap((c) => c.points);
  const scale = scaleOf([a.hit_ratio, ...points.map((p) => p.hit_ratio)]);
  $('curves').replaceChildren(...axes(curves[0].points, scale), ...curves.map((c) => curve(c, scale.y)).reverse(),
    svg('circle', { class: 'measured', cx: x(1), cy: scale.y(a.hit_ratio), r: 6 }),
    withText('text', { class: 'strong', x: x(1), y: scale.y(a.hit_ratio), dx: -8, dy: -11, 'text-anchor': 'end' }, `measured ${percent(a.hit_ratio)}`));
  const evictions = a.shrink ? [['keys to evict', ...curves[0].points.map((p) => count(p.evicted_keys))]] : [];
  fill('predictions', curves.map((c) => [
    make('span', {}, paint(make('i'), { background: c.colour }), c.policy, c.current ? mark(' in use', 'soft wide') : ''),
    ...c.points.map(prediction),
  ]).concat(evictions));
  $('warming').hidden = !points.some((p) => p.warming);
}

function drawMisses(m) {
  const reasons = [['evicted', m.evicted], ['never stored', m.never_stored], ['expired', m.expired], ['invalidated', m.invalidated]];
  fill('misses', reasons.map(([name, share]) => [name, bar(share), percent(share)]));
}

function drawAdvice(list) {
  update($('advice'), ...list.map(({ text, command = '' }) => make('li', {},
    make('span', {}, text.replaceAll(' %', '\u00a0%')), make('code', {}, ...command ? [command.replaceAll(' && ', ' &&\n')] : []))));
  $('advice').parentElement.hidden = list.length === 0;
}

export function draw(a) {
  $('sizing').hidden = !a;
  if (!a) return;
  document.querySelector('#sizing h2 small').textContent = states[a.state] ?? 'predicted from live traffic';
  const unnamed = (a.missing_nodes ?? []).filter((node) => !a.note?.includes(node));
  const observed = a.shrink ? `Observed ${span(a.period_seconds)} for the hit ratios, and ${span(a.shrink.observed_seconds)} for advice to use less memory.` : '';
  $('sizingNote').textContent = [observed, a.note, unnamed.length ? `No data from ${unnamed.join(', ')}.` : ''].join(' ').trim();
  $('prediction').hidden = !a.curves?.length;
  if (a.curves?.length) drawCurves(a);
  $('misses').parentElement.hidden = !a.misses;
  if (a.misses) drawMisses(a.misses);
  drawAdvice(a.advice ?? []);
}
