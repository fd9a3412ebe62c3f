// The console of a node: selects the tab that the URL names, and polls /api/v1 for it.
// Requests follow each other, so a viewer needs one connection and a revoked password fails once.

import * as activity from './activity.js';
import * as advice from './advice.js';
import * as charts from './charts.js';
import { lookUp } from './explain.js';
import { clock } from './format.js';
import * as keys from './keys.js';
import * as overview from './overview.js';
import { $, update } from './page.js';
import { ask, locked, showUser } from './session.js';
import * as sizing from './sizing.js';

const every = 2000; // ms between two refreshes
const seldom = 10000; // ms between two requests for the header of another tab, or for data that changes slowly
const ranges = { seconds: 120, hour: 3600 }; // s that a chart shows

const chosen = { scope: 'cluster', range: null };
const replies = new Map(); // by view: the last reply and its time
let tab;

// recent returns the last reply of a view if that is younger than maxAge, and otherwise asks again.
async function recent(view, maxAge = seldom) {
  if (!(performance.now() - replies.get(view)?.at < maxAge)) replies.set(view, { reply: await ask(view), at: performance.now() });
  return replies.get(view).reply;
}

// tabs refresh themselves. o is the overview.
const tabs = {
  overview() {}, // each refresh draws it
  async keys(o) {
    const local = chosen.scope === 'node';
    $('scope').hidden = !o.cluster;
    keys.draw(await ask(local ? 'keys/local' : 'keys'), !o.cluster ? '' : local ? 'this node' : 'whole cluster');
  },
  async events() {
    activity.drawEvents(await ask('activity'));
    activity.drawSlow(await ask('slow'));
  },
  async charts(o) {
    if (!$('charts').firstChild) charts.build($('charts'), o.cluster !== null);
    if (!chosen.range) choose('range', o.uptime_seconds < 600 ? 'seconds' : 'hour');
    const history = await recent('history', chosen.range === 'hour' ? seldom : 0);
    const problems = (await recent('activity')).events.filter((e) => e.problem).map((e) => e.time / 1000);
    charts.draw(history[chosen.range], problems, ranges[chosen.range]);
  },
  async clients() {
    activity.drawClients(await ask('activity'));
  },
  async sizing(o) {
    sizing.drawMemory((await recent('activity')).memory);
    sizing.drawPartitions(o, o.cluster ? await recent('partitions') ?? [] : []);
    advice.draw(await ask('advice'));
  },
};

async function refresh() {
  const shown = tab;
  const o = await recent('overview', shown === 'overview' || !$('silent').hidden ? 0 : seldom);
  overview.drawHead(o);
  showUser(o.user);
  overview.draw(o);
  $(`tab-${tab}`).hidden = false;
  await tabs[shown](o);
  $('silent').hidden = true;
}

// showSilence says that the page is outdated, and links to the other nodes.
function showSilence(e) {
  if (locked()) return;
  const last = replies.get('overview')?.reply;
  const others = last?.nodes.filter((n) => n.id !== last.node && n.http_port) ?? [];
  $('silent').hidden = false;
  update($('silent'), `This node is unreachable (${e.message}). ${last ? `Showing data from ${clock(last.time)}. ` : ''}Retrying.`,
    ...others.length ? [' Other nodes in the cluster: ', ...others.flatMap((n, i) => [i ? ', ' : '', overview.consoleOf(n)])] : []);
  update($('state'));
  document.title = `${$('name').textContent}: unreachable`;
}

let timer;
let running = false;
let wanted = false; // the user has changed the view during a refresh

// poll refreshes the page now and then periodically, unless the page is hidden or waits for a sign-in.
async function poll() {
  clearTimeout(timer);
  wanted = running;
  if (running || document.hidden || locked()) return;
  running = true;
  await refresh().catch(showSilence);
  running = false;
  timer = setTimeout(poll, wanted ? 0 : every);
}

function route() {
  const [, name, query] = location.hash.match(/^#\/(\w+)(.*)/) ?? [];
  tab = Object.hasOwn(tabs, name) ? name : 'overview';
  for (const a of document.querySelectorAll('nav a')) a.setAttribute('aria-current', a.hash === `#/${tab}`);
  for (const other of Object.keys(tabs)) $(`tab-${other}`).hidden = other !== tab || !replies.has('overview');
  if (tab === 'keys' && !locked()) lookUp(new URLSearchParams(query));
  poll();
}

function choose(group, value) {
  chosen[group] = value;
  for (const b of $(group).children) b.setAttribute('aria-pressed', b.value === value);
}

for (const group of Object.keys(chosen)) {
  for (const b of $(group).children) {
    b.addEventListener('click', () => {
      choose(group, b.value);
      poll();
    });
  }
}
if (new URLSearchParams(location.search).has('key')) history.replaceState(null, '', `${location.pathname}#/keys${location.search}`);
addEventListener('hashchange', route);
document.addEventListener('visibilitychange', poll);
route();
