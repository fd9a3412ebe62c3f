// The Sizing tab, apart from the advice: this node's memory by owner, and the partitions.

import { addUp, bytes, count } from './format.js';
import { $, bar, make, mark, paint, update } from './page.js';

// drawPartitions shows the size and evictions of each partition. Bars are relative to the largest partition.
export function drawPartitions({ cluster: s, nodes }, partitions) {
  const kinds = [s?.data, s?.cache?.data].filter(Boolean);
  $('data').hidden = kinds.length === 0;
  const total = (field) => kinds.reduce((sum, data) => sum + data[field].total, 0);
  document.querySelector('#data small').textContent = `${bytes(total('bytes'))} in ${count(total('keys'))} keys, ${count(total('evicted_keys'))} keys evicted`;
  update($('shares'), ...partitions.map((p) => make('li', { title: p.leader ? `${count(p.keys)} keys, leader ${p.leader}` : '' },
    make('div', {}, make('b', {}, `${p.partition}${p.kind === 'cache' ? ' (cache)' : ''}`), p.leader ? bytes(p.bytes) : mark('no leader', 'bad')),
    bar(p.bytes / Math.max(1, ...kinds.map((data) => data.bytes.max))),
    make('small', {}, p.leader ? `${count(p.evicted_keys)} evicted` : '–'))));
  const silent = new Set(nodes.filter((n) => !n.answers).map((n) => n.id));
  const behind = (r) => r.dead || r.known && !r.caught_up && !silent.has(r.node);
  const sick = partitions.filter((p) => p.leader && p.replicas.some(behind)); // those without a leader are among the problems
  const replica = (r) => `${r.node} ${r.leads ? 'leader' : r.dead ? 'lost' : silent.has(r.node) ? 'unreachable' : r.caught_up ? 'caught up' : `${count(r.lag)} entries behind`}`;
  update($('partitions'), ...sick.slice(0, 8).map((p) => make('li', {}, `partition ${p.partition}: ${p.replicas.map(replica).join(', ')}`)),
    ...sick.length > 8 ? [make('li', {}, `and ${sick.length - 8} more partitions`)] : []);
}

const shades = ['var(--accent)', 'var(--accent2)', 'var(--accent3)'];

// shadeOf returns the colour of a part of the memory: the data first, then a hue for each account, and grey for the rest.
const shadeOf = (i, parts) => shades[i] ?? (i === parts - 1 ? 'var(--grey)' : `oklch(68% 0.12 ${(i * 137 + 70) % 360})`);

export function drawMemory(m) {
  const whole = Math.max(m.max, m.used, 1);
  const saved = m.compression_saved > 0 ? `, ${bytes(m.compression_saved)} saved by compression` : '';
  document.querySelector('#memory small').textContent = `${bytes(m.used)} used${m.max ? ` of ${bytes(m.max)}` : ''}, ${count(m.keys)} keys${saved}`;
  const parts = m.owners.map((p, i) => ({ ...p, shade: shadeOf(i, m.owners.length) })).filter((p, i) => p.bytes > 0 || i === 0);
  const texts = addUp(parts.map((p) => p.bytes), m.used);
  $('parts').setAttribute('aria-label', parts.map((p, i) => `${p.name} ${texts[i]}`).join(', '));
  update($('parts'), ...parts.map((p, i) => paint(make('i', { title: `${p.name} ${texts[i]}` }), { width: `${100 * p.bytes / whole}%`, background: p.shade })));
  update(document.querySelector('#memory ul'), ...parts.map((p, i) => make('li', {}, paint(make('i'), { background: p.shade }), `${texts[i]} `, mark(p.name))));
}
