// The lookup of one key, from /api/v1/explain. Its URL is /console/#/keys?key=NAME&db=0.

import { $, fill, hidden, make } from './page.js';
import { ask } from './session.js';

let latest = 0; // numbers the lookups, so that a slow reply cannot replace a later one

const urlOf = ({ key, db, escaped }) => `#/keys?${new URLSearchParams({ key, db, ...escaped && { escaped: 'yes' } })}`;

// linkTo returns the name of a listed key as a link to its explanation. A link that is not draggable can be selected.
export const linkTo = (k) => k.truncated ? k.key : make('a', { href: urlOf(k), draggable: false }, k.key);

// lookUp explains the key in the query of the page's URL, if there is one.
export async function lookUp(query) {
  const mine = ++latest;
  if (!query.has('key')) return;
  $('explainKey').value = query.get('key');
  $('explainDB').value = query.get('db') ?? '0';
  $('explainEscaped').checked = query.get('escaped') === 'yes';
  scrollTo(0, 0);
  let rows = [];
  let note;
  try {
    const x = await ask(`explain?${query}`);
    rows = [...x.facts.map((f) => [f.name, f.text]), ...x.warnings.map((w) => ['warning', w])];
    note = hidden(x, x.withheld[0], '');
  } catch (e) {
    note = `The lookup failed (${e.message}).`;
  }
  if (mine === latest) fill('explanation', rows, note);
}

$('explainKey').addEventListener('input', ({ target }) => { $('explainEscaped').checked = /\\x[0-9a-f]{2}/.test(target.value); });
$('explain').addEventListener('submit', (event) => {
  event.preventDefault();
  const url = urlOf({ key: $('explainKey').value, db: $('explainDB').value || '0', escaped: $('explainEscaped').checked });
  if (url === location.hash) lookUp(new URLSearchParams(url.slice(url.indexOf('?'))));
  else location.hash = url;
});
