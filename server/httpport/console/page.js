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

export function bar(share, grade = '') {
  return make('span', { className: `bar ${grade}` }, paint(make('i'), { width: `${Math.min(100, 100 * share)}%` }));
}

export const mark = (text, className = '') => make('span', { textContent: text, className });

// signIn returns a button that opens the sign-in form.
export const signIn = () => make('button', { className: 'signin link' }, 'Sign in');

// hidden is the reason why a table is empty: there is nothing, or the user may not see it.
export function hidden(now, command, none) {
  if (!now.withheld.includes(command)) return none;
  return make('span', {}, `Requires permission to run ${command}. `, signIn());
}

// update is replaceChildren, but it keeps the nodes that have not changed, and with them the selection and the focus.
export function update(parent, ...children) {
  const old = [...parent.childNodes];
  children.forEach((child, i) => {
    const fresh = child instanceof Node ? child : new Text(child);
    if (!old[i]) parent.append(fresh);
    else if (!old[i].isEqualNode(fresh)) patch(old[i], fresh);
  });
  for (const surplus of old.slice(children.length)) surplus.remove();
}

function patch(old, fresh) {
  if (old instanceof Element && old.cloneNode().isEqualNode(fresh.cloneNode())) update(old, ...fresh.childNodes);
  else old.replaceWith(fresh);
}

// fill sets a table's rows. A cell has the class and the label of its column's head. The rows of a ranked table
// change places, so such a table pauses while the user has selected text in it.
export function fill(id, rows, none) {
  const table = $(id);
  const selection = getSelection();
  const selected = !selection.isCollapsed && table.contains(selection.anchorNode);
  if (table.classList.toggle('paused', selected && table.classList.contains('ranked'))) return;
  const heads = [...(table.tHead?.rows[0].cells ?? [])];
  const cell = (content, i) => {
    const td = make('td', { className: heads[i]?.className ?? '' }, content);
    if (heads[i]) td.dataset.label = heads[i].textContent;
    return td;
  };
  if (table.tHead) table.tHead.hidden = rows.length === 0;
  const empty = none ? [make('tr', {}, make('td', { className: 'none', colSpan: heads.length || 1 }, none))] : [];
  update(table.tBodies[0], ...rows.length ? rows.map((row) => make('tr', {}, ...row.map(cell))) : empty);
}
