// The header and the first screen, from /api/v1/overview. The server decides what is a problem.

import { bytes, count, percent, roundBytes, span, usec } from './format.js';
import { $, bar, fill, hidden, make, mark, paint, update } from './page.js';

const grades = { ok: 'good', degraded: 'warn', down: 'bad' };

const plural = (n, noun) => `${n} ${noun}${n === 1 ? '' : 's'}`;
const hostOf = (n) => n.host.includes(':') ? `[${n.host}]` : n.host || location.hostname;

// consoleOf links to another node's console.
export const consoleOf = (n) => make('a', { href: `${location.protocol}//${hostOf(n)}:${n.http_port}/console/` }, n.id);

export function drawHead(o) {
  const state = o.problems.length ? `${o.state === 'down' ? 'down, ' : ''}${plural(o.problems.length, 'problem')}` : o.state;
  update($('name'), o.node || 'cached');
  update($('state'), state);
  $('state').className = `state ${grades[o.state]}`;
  update($('about'), `cached ${o.version}, port ${o.port}, up ${span(o.uptime_seconds)}`);
  document.title = `${o.node || `port ${o.port}`}: ${state}`;
}

function toleranceOf(t) {
  if (!t) return '';
  return t.node_failures ? `The cluster tolerates ${plural(t.node_failures, 'node failure')}.` : `The cluster tolerates no node failure, because ${t.why}.`;
}

function drawProblems({ state, problems, cluster }) {
  const item = (className, what, more) => make('li', { className }, make('b', {}, what), make('span', {}, more));
  update($('problems').firstElementChild, ...problems.length
    ? problems.map((p) => item(p.down ? 'down' : 'degraded', p.what, p.remedy && `Fix: ${p.remedy}`))
    : [item(state, state === 'ok' ? 'No problems' : 'Some nodes are slow to reply', toleranceOf(cluster?.tolerance))]);
}

const figure = (value, ...label) => make('div', {}, make('b', {}, value), make('small', {}, ...label));
const protectedClass = (n) => n.protected_high ? 'high' : 'protected';
const roomOf = ({ data_memory: m }) => m.protected + m.cached + m.free;

// memoryBar divides a node's memory for data. The rest of the bar is free.
function memoryBar(n) {
  const part = (className, size) => paint(make('i', { className }), { width: `${(100 * size / roomOf(n)).toFixed(1)}%` });
  return make('span', { className: 'bar' }, part(protectedClass(n), n.data_memory.protected), part('cached', n.data_memory.cached));
}

function drawRoom({ fullest: n, nodes }) {
  $('room').hidden = !n;
  if (!n) return;
  const part = (name, className = name) => figure(bytes(n.data_memory[name]), make('i', { className }), name,
    n.memory_max ? ` ${Math.round(100 * n.data_memory[name] / roomOf(n))} %` : '');
  update($('roomOf'), nodes.length > 1 ? `on the fullest node, ${n.id}` : '');
  update($('roomFigures'), part('protected', protectedClass(n)), part('cached'), n.memory_max ? part('free') : figure('no limit', 'maxmemory is 0'));
  update($('roomBar'), memoryBar(n));
  update($('roomNote'), n.memory_max
    ? `Protected data is never evicted, and can grow by at most ${bytes(n.data_memory.cached + n.data_memory.free)}. Indexes, buffers and reserves take the rest of ${roundBytes(n.memory_max)}.`
    : 'Set maxmemory to keep the node within the memory of its machine.');
}

function drawCache({ lookups: { hits_per_second: hits, misses_per_second: misses } }) {
  const total = hits + misses;
  update($('cacheFigures'), figure(total ? percent(hits / total) : '–', 'hit ratio'), figure(count(total), 'lookups/s'));
  update($('cacheBar'), bar(total && hits / total, 'cached'));
  update($('cacheNote'), total ? `${count(misses)} misses per second. ` : 'No lookups. ', make('a', { href: '#/sizing' }, 'Would more memory help?'));
}

// stateOf is what a node is doing, and how bad that is.
function stateOf(n) {
  if (!n.answers) return ['unreachable', 'bad'];
  if (n.state === 'draining') return ['draining', 'warn'];
  if (!n.ready) return ['not ready', 'warn'];
  return n.filling ? [`resyncing ${n.filling}`, 'warn'] : ['ok', 'good'];
}

function nodeRow(n, o) {
  const [state, grade] = stateOf(n);
  const used = `${bytes(n.memory_used)}${n.memory_max ? ` of ${roundBytes(n.memory_max)}` : ''}`;
  const memory = make('span', {}, n.data_memory && n.memory_max ? memoryBar(n) : '', used);
  const measured = [memory, count(n.commands_per_second), n.p99_usec ? usec(n.p99_usec) : '–', count(n.keys), span(n.uptime_seconds)];
  return [
    make('span', {}, make('b', {}, n.http_port && n.id !== o.node ? consoleOf(n) : n.id || 'this node'), mark(n.zone && ` ${n.zone}`, 'soft')),
    make('span', { className: `state ${grade}`, title: n.why ?? '' }, state), n.role.replace(/(?<!,) /g, '\u00a0'), `${hostOf(n)}:${n.port || n.tls_port}`,
    ...measured.map((value) => n.answers ? value : '–'),
  ];
}

function applicationRow(a) {
  const state = a.quota
    ? make('span', { className: a.near_quota ? 'warn' : '' }, bar(a.state_bytes / a.quota, a.near_quota ? 'high' : 'protected'), `${bytes(a.state_bytes)} of ${roundBytes(a.quota)}`)
    : `${bytes(a.state_bytes)}, no quota`;
  return [
    make('b', {}, a.name), `${a.state_db}, ${a.cache_db}`, state, bytes(a.cache_bytes), a.hit_ratio === null ? '–' : percent(a.hit_ratio),
    count(a.requests_per_second), mark(count(a.errors_per_second), a.errors_per_second ? 'bad' : 'soft'),
  ];
}

function layoutOf(s) {
  const kind = (k) => `${plural(k.partitions, 'partition')} with ${plural(k.copies, 'replica')}`;
  return s ? `cluster ${s.name}: ${kind(s)}${s.cache ? `; cache: ${kind(s.cache)}` : ''}` : '';
}

function notesOf({ notes, cluster }) {
  const { split, colocation } = cluster ?? {};
  const size = colocation?.room ? ` (about ${bytes(colocation.bytes ?? 0)} of at most ${bytes(colocation.room)})` : '';
  return [...notes, split && !split.done && split.explanation, colocation && `Some keys are colocated${size}. Run cached status to see their prefixes.`].filter(Boolean);
}

export function draw(o) {
  drawProblems(o);
  drawRoom(o);
  drawCache(o);
  update($('layout'), layoutOf(o.cluster));
  fill('nodes', o.nodes.map((n) => nodeRow(n, o)), 'No nodes');
  update($('applicationsNote'), o.warnings.join(' '));
  fill('applications', o.applications.map(applicationRow), hidden(o, o.withheld[0], 'None. To give an application its own user, databases and quota, run cached app add NAME.'));
  update($('notes'), ...notesOf(o).map((note) => make('li', {}, note)));
}
