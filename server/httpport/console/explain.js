// The lookup of one key, from /api/v1/explain. A link to /console/?key=NAME&db=0 runs it too.

import { $, fill, hidden } from './page.js';

let latest = 0; // numbers the lookups, so that a slow reply cannot replace a later one

async function lookUp() {
  const mine = ++latest;
  const query = new URLSearchParams({ key: $('explainKey').value, db: $('explainDB').value || '0' });
  let rows = [];
  let note;
  try {
    const r = await fetch(`/api/v1/explain?${query}`, { cache: 'no-store', signal: AbortSignal.timeout(5000) });
    const x = await r.json();
    if (!r.ok) throw new Error(x.error);
    rows = [...x.facts.map((f) => [f.name, f.text]), ...x.warnings.map((w) => ['warning', w])];
    note = hidden(x, x.withheld[0], '');
  } catch (e) {
    note = `The lookup failed (${e.message}).`;
  }
  if (mine === latest) fill('explanation', rows, note);
}

$('explain').addEventListener('submit', (event) => {
  event.preventDefault();
  lookUp();
});

const linked = new URLSearchParams(location.search);
if (linked.has('key')) {
  $('explainKey').value = linked.get('key');
  $('explainDB').value = linked.get('db') ?? '0';
  lookUp();
}
