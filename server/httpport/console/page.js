// Parts of the page. What comes from the network is only ever set as text.

export const $ = (id) => document.getElementById(id);

export function make(tag, props = {}, ...inside) {
  const e = Object.assign(document.createElement(tag), props);
  e.append(...inside);
  return e;
}

export function svg(tag, attributes) {
  const e = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) e.setAttribute(name, value);
  return e;
}

// paint sets a style by script, which the page's policy allows where an attribute is not.
export function paint(e, style) {
  Object.assign(e.style, style);
  return e;
}

export function bar(share) {
  return make('span', { className: 'bar' }, paint(make('i'), { width: `${Math.min(100, 100 * share)}%` }));
}

export const mark = (text, className) => make('span', { textContent: text, className });

// hidden is the reason why a table is empty: there is nothing, or the user may not see it.
export function hidden(now, command, none) {
  if (!now.withheld.includes(command)) return none;
  return make('span', {}, `Requires permission to run ${command}: `, make('a', { href: '/login', textContent: 'log in' }));
}

// fill replaces a table's rows. A cell has the class of its column's head; one that is cut
// off shows its whole text when pointed at.
export function fill(id, rows, none) {
  const table = $(id);
  const heads = [...(table.tHead?.rows[0].cells ?? [])];
  const cell = (content, i) => {
    const td = make('td', { className: heads[i]?.className ?? '' }, content);
    if (td.classList.contains('text')) td.title = td.textContent;
    return td;
  };
  if (table.tHead) table.tHead.hidden = rows.length === 0;
  const body = rows.length ? rows.map((row) => make('tr', {}, ...row.map(cell))) : [make('tr', {}, make('td', { className: 'none', colSpan: heads.length || 1 }, none))];
  table.tBodies[0].replaceChildren(...body);
}
