// The console of a node: polls /api/v1 and shows the answers.

import * as advice from './advice.js';
import * as charts from './charts.js';
import './explain.js';
import * as keys from './keys.js';
import { addUp, bytes, clock, count, percent, span, usec } from './format.js';
import { $, bar, fill, hidden, make, mark, paint } from './page.js';

const every = 2000; // ms between two looks
const ranges = { seconds: 120, hour: 3600 }; // s that a chart shows
const hourEvery = 10000; // ms: the hour's steps

let range = 'hour';
let scope = 'cluster'; // of the tables of keys: 'cluster' or 'node'
let nodes = []; // of the cluster, when it was last heard of
let clustered = null; // null: not known yet
let history = null;
let historyAt = -Infinity;

async function ask(path) {
  const r = await fetch(path, { cache: 'no-store', signal: AbortSignal.timeout(5000) });
  if (r.status === 404) return null; // no cluster
  if (!r.ok) throw new Error(`${path}: ${r.status}`);
  return r.json();
}

const addressOf = (n) => `${n.host.includes(':') ? `[${n.host}]` : n.host}:${n.port}`;

// consoleOf links to another node's console.
function consoleOf(n) {
  const host = n.host.includes(':') ? `[${n.host}]` : n.host;
  return make('a', { href: `${location.protocol}//${host}:${n.http_port}/console/`, textContent: n.id });
}

// stateOf is what a node is doing, and how bad that is.
function stateOf(n) {
  if (!n.answers) return ['unreachable', 'bad'];
  if (n.state === 'draining') return ['draining', 'warn'];
  if (!n.ready) return ['not ready', 'warn'];
  return n.filling ? [`resyncing ${n.filling} replicas`, 'warn'] : ['ok', ''];
}

function hitRatioOf({ lookups }) {
  const total = lookups ? lookups.hits_per_second + lookups.misses_per_second : 0;
  return total > 0 ? `, hit ratio ${percent(lookups.hits_per_second / total)} in the last minute` : '';
}

// drawPartitions shows the size and evictions of each partition. Bars are relative to the largest partition.
function drawPartitions(s, partitions) {
  const kinds = [s?.data, s?.cache?.data].filter(Boolean);
  $('data').hidden = kinds.length === 0;
  const total = (field) => kinds.reduce((sum, data) => sum + data[field].total, 0);
  document.querySelector('#data small').textContent = `${bytes(total('bytes'))} in ${count(total('keys'))} keys, ${count(total('evicted_keys'))} keys evicted`;
  document.querySelector('#data ul').replaceChildren(...partitions.map((p) => make('li', { title: p.leader ? `${count(p.keys)} keys, leader ${p.leader}` : '' },
    make('div', {}, make('b', {}, `${p.partition}${p.kind === 'cache' ? ' (cache)' : ''}`), p.leader ? bytes(p.bytes) : mark('no leader', 'bad')),
    bar(p.bytes / Math.max(1, ...kinds.map((data) => data.bytes.max))),
    make('small', {}, p.leader ? `${count(p.evicted_keys)} evicted` : '–'))));
}

function drawNodes(s, partitions, notReady) {
  $('cluster').hidden = !s;
  if (!s) return;
  nodes = s.nodes;
  document.querySelector('#cluster small').textContent = `${s.name ? `cluster ${s.name}, ` : ''}${s.partitions} partition${s.partitions === 1 ? '' : 's'}, ${s.copies} replicas each${s.cache ? `, and ${s.cache.partitions} for the cache` : ''}${hitRatioOf(s)}`;
  drawLayout(s);
  fill('nodes', s.nodes.map((n) => {
    const memory = make('span', {}, n.memory_max ? bar(n.memory_used / n.memory_max) : '', n.memory_max ? percent(n.memory_used / n.memory_max) : bytes(n.memory_used));
    const known = (text) => n.answers ? text : '–';
    return [
      n.http_port && n.id !== s.asked ? consoleOf(n) : make('b', { textContent: n.id }), addressOf(n), n.zone || '–',
      make('span', { title: n.why ?? '' }, mark(...stateOf(n.id === s.asked ? { ...n, ready: !notReady } : n))), known(count(n.commands_per_second)), known(n.p99_usec ? usec(n.p99_usec) : '–'),
      known(memory), `${n.leads}`, `${n.replicas}`, known(count(n.keys)), known(span(n.uptime_seconds)),
    ];
  }), 'No nodes');
  const silent = new Set(s.nodes.filter((n) => !n.answers).map((n) => n.id)); // their row says it
  const behind = (r) => r.dead || r.known && !r.caught_up && !silent.has(r.node);
  const sick = partitions.filter((p) => p.leader && p.replicas.some(behind)); // those without a leader are among the problems
  const replica = (r) => `${r.node} ${r.leads ? 'leader' : r.dead ? 'lost' : silent.has(r.node) ? 'unreachable' : r.caught_up ? 'caught up' : `${count(r.lag)} entries behind`}`;
  $('partitions').replaceChildren(...sick.slice(0, 8).map((p) => make('li', {}, `partition ${p.partition}: ${p.replicas.map(replica).join(', ')}`)),
    ...sick.length > 8 ? [make('li', {}, `and ${sick.length - 8} more partitions`)] : []);
}

// drawLayout shows the state of the split and the colocation rules.
function drawLayout({ split, colocation }) {
  const size = colocation?.room ? ` (about ${bytes(colocation.bytes ?? 0)} of at most ${bytes(colocation.room)})` : '';
  const parts = [split && `Split: ${split.done ? 'done' : split.explanation}.`, colocation && `Colocated: ${colocation.rules.join(' ')}${size}`].filter(Boolean);
  $('layout').hidden = parts.length === 0;
  $('layout').textContent = parts.join(' ');
}

// unservedOf is how many partitions have no leader. A status has none for those whose leader was
// slow to say so: as long as this node is ready and reaches all leaders, all is served.
function unservedOf(now, s, notReady) {
  return s && (notReady || now.figures.partitions_leaderless > 0) ? s.partitions - s.led + (s.cache ? s.cache.partitions - s.cache.led : 0) : 0;
}

function drawProblems(now, s, notReady) {
  const all = (s?.problems ?? now.problems).filter((p) => !p.down || unservedOf(now, s, notReady) > 0);
  if (notReady) all.unshift({ what: `this node is ${notReady}`, remedy: '' });
  $('problems').hidden = all.length === 0;
  $('problems').lastElementChild.replaceChildren(...all.map((p) => make('li', {}, make('b', { textContent: p.what }), make('span', { textContent: p.remedy }))));
}

// drawHead says how it stands in one word. A cluster of which some nodes answer is never down.
function drawHead(now, s, notReady) {
  $('name').textContent = now.node || 'cached';
  $('about').textContent = `port ${now.port}, version ${now.version}, up ${span(now.uptime_seconds)}`;
  document.title = `${now.node || `port ${now.port}`}: cached`;
  const unserved = unservedOf(now, s, notReady);
  const [text, grade] = unserved > 0 ? [`${unserved} of ${s.partitions + (s.cache?.partitions ?? 0)} partitions unavailable`, 'bad']
    : notReady ? ['not ready', 'warn'] : (s && s.state !== 'ok') || now.problems.length > 0 ? ['degraded', 'warn'] : ['ok', 'good'];
  $('state').textContent = text;
  $('state').className = `state ${grade}`;
}

const shades = ['var(--accent)', 'var(--accent2)', 'var(--accent3)'];

// shadeOf returns the colour of a part of the memory: the data first, then a hue for each account, and grey for the rest.
const shadeOf = (i, parts) => shades[i] ?? (i === parts - 1 ? 'var(--grey)' : `oklch(68% 0.12 ${(i * 137 + 70) % 360})`);

function drawMemory(m) {
  const whole = Math.max(m.max, m.used, 1);
  const saved = m.compression_saved > 0 ? `, ${bytes(m.compression_saved)} saved by compression` : '';
  document.querySelector('#memory small').textContent = `${bytes(m.used)} used${m.max ? ` of ${bytes(m.max)}` : ''}, ${count(m.keys)} keys, ${m.policy}${saved}`;
  const parts = m.owners.map((p, i) => ({ ...p, shade: shadeOf(i, m.owners.length) })).filter((p, i) => p.bytes > 0 || i === 0);
  const texts = addUp(parts.map((p) => p.bytes), m.used);
  $('parts').setAttribute('aria-label', parts.map((p, i) => `${p.name} ${texts[i]}`).join(', '));
  $('parts').replaceChildren(...parts.map((p, i) => paint(make('i', { title: `${p.name} ${texts[i]}` }), { width: `${100 * p.bytes / whole}%`, background: p.shade })));
  document.querySelector('#memory ul').replaceChildren(...parts.map((p, i) => make('li', {}, paint(make('i'), { background: p.shade }), `${texts[i]} `, mark(p.name))));
}

function eventRow(e) {
  const [day, time] = new Date(e.time).toISOString().split(/[T.]/);
  const when = `${new Date().toISOString().startsWith(day) ? '' : `${day} `}${time} UTC`;
  const origin = [e.detail, e.user && `user ${e.user}`, e.client && `from ${e.client}`, e.nodes && `reported by ${e.nodes.replaceAll(',', ', ')}`];
  return [mark(when, 'when'), make('span', {}, mark(e.text, e.problem ? 'bad' : ''), mark(origin.filter(Boolean).join(' · '), 'origin'))];
}

function drawActivity(now) {
  $('commandsOver').textContent = `in the last ${Math.round(now.commands_seconds)} s`;
  fill('commands', now.commands.slice(0, 12).map((c) => [
    c.name.replace('|', ' '), count(c.per_second), c.failed_per_second ? count(c.failed_per_second) : '–', usec(c.p50_usec), usec(c.p99_usec), percent(c.share),
  ]), 'No recent commands');
  fill('events', now.events.map(eventRow), hidden(now, 'NODE EVENTS', 'No events'));
  fill('clients', now.clients.slice(0, 10).map((c) => [
    c.address, c.name || '–', c.user, c.library || '–', c.command.replace('|', ' '), span(c.age_seconds), span(c.idle_seconds), bytes(c.memory),
  ]), hidden(now, 'CLIENT LIST', 'No connected clients'));
  const { clients } = now.figures;
  $('clientCount').textContent = now.clients.length ? `${count(clients)} connected, sorted by memory use` : '';
}

function drawCharts(now) {
  const problems = now.events.filter((e) => e.problem).map((e) => e.time / 1000);
  charts.draw(history[range], problems, ranges[range]);
}

// readiness is '' or why the node should get no clients.
async function readiness() {
  const r = await fetch('/readyz', { cache: 'no-store', signal: AbortSignal.timeout(5000) });
  return r.ok ? '' : (await r.text()).trim();
}

let last = null; // what was shown last, for a change of range

async function look() {
  const wantsHistory = range === 'seconds' || performance.now() - historyAt >= hourEvery;
  const [now, notReady, s, partitions, past] = await Promise.all([
    ask('/api/v1/activity'), readiness(),
    clustered === false ? null : ask('/api/v1/status'), clustered === false ? null : ask('/api/v1/partitions'),
    wantsHistory ? ask('/api/v1/history') : null,
  ]);
  if (clustered === null) charts.build($('charts'), s !== null);
  clustered = s !== null;
  $('scope').hidden = !clustered;
  if (past) [history, historyAt] = [past, performance.now()];
  if (!last && now.uptime_seconds < 600) choose('seconds'); // there is no hour yet
  last = now;
  drawHead(now, s, notReady);
  drawProblems(now, s, notReady);
  drawNodes(s, partitions ?? [], notReady);
  drawPartitions(s, partitions ?? []);
  drawCharts(now);
  drawMemory(now.memory);
  drawActivity(now);
  $('silent').hidden = true;
}

// showSilence says that what is shown is old, and links to the other nodes.
function showSilence(e) {
  const others = nodes.filter((n) => n.id !== last?.node && n.http_port);
  $('silent').hidden = false;
  $('silent').replaceChildren(`This node is unreachable (${e.message}). ${last ? `Showing data from ${clock(last.time)}. ` : ''}Retrying.`,
    ...others.length ? [' Other nodes in the cluster: ', ...others.flatMap((n, i) => [i ? ', ' : '', consoleOf(n)])] : []);
  $('state').textContent = '';
}

async function lookAtKeys() {
  const asked = scope;
  const report = await ask(asked === 'node' ? '/api/v1/keys/local' : '/api/v1/keys');
  if (asked === scope) keys.draw(report, !clustered ? '' : scope === 'node' ? 'this node' : 'whole cluster');
}

const showKeysError = (e) => keys.warn(`The tables of keys could not be updated (${e.message}).`);

// poll repeats an update while the page is visible. Each view has its own loop, because some wait for other nodes.
async function poll(update, failed) {
  if (!document.hidden) await update().catch(failed);
  setTimeout(() => poll(update, failed), every);
}

function chooseScope(name) {
  scope = name;
  for (const b of document.querySelectorAll('#scope button')) b.setAttribute('aria-pressed', b.value === name);
  lookAtKeys().catch(showKeysError);
}

function choose(name) {
  range = name;
  for (const b of document.querySelectorAll('#range button')) b.setAttribute('aria-pressed', b.value === name);
  if (last) drawCharts(last);
}

for (const b of document.querySelectorAll('#range button')) b.addEventListener('click', () => choose(b.value));
for (const b of document.querySelectorAll('#scope button')) b.addEventListener('click', () => chooseScope(b.value));
choose(range);
await poll(look, showSilence);
poll(lookAtKeys, showKeysError);
poll(() => ask('/api/v1/advice').then(advice.draw), (e) => advice.draw({ state: 'unavailable', note: `The prediction could not be loaded (${e.message}).` }));
