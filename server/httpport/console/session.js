// Requests to the node, and the user who makes them. The credentials last until the browser's tab is closed.

import { $, update } from './page.js';

// anonymous overrides the credentials that the browser remembers from its own prompt.
const anonymous = 'None';

// Refused is thrown when the node needs other credentials.
export class Refused extends Error {}

function send(path, authorization, options) {
  const headers = { 'X-Requested-With': 'cached-console', ...authorization && { Authorization: authorization } };
  return fetch(path, { headers, cache: 'no-store', signal: AbortSignal.timeout(10000), ...options });
}

// ask returns a view of the API.
export async function ask(view) {
  const r = await send(`/api/v1/${view}`, sessionStorage.authorization);
  if (r.status === 401) {
    lock();
    throw new Refused();
  }
  if (!r.ok) throw new Error((await r.json().catch(() => ({}))).error ?? `status ${r.status}`);
  return r.json();
}

// locked reports whether the page waits for a sign-in, and must not send requests.
export const locked = () => document.body.classList.contains('locked');

function lock() {
  if (locked()) return;
  const revoked = $('user').textContent || (sessionStorage.authorization ?? anonymous) !== anonymous;
  if (revoked) sessionStorage.authorization = anonymous;
  document.body.classList.add('locked');
  $('silent').hidden = true;
  openForm(revoked ? 'The node no longer accepts your password. Sign in again.' : 'This node requires a password.');
}

export function showUser(name) {
  update($('user'), ...name ? [name] : []);
  update($('switch'), name ? 'Switch user' : 'Sign in');
  $('signout').hidden = !name;
}

function say(text, className) {
  Object.assign($('signinNote'), { textContent: text, className });
}

function openForm(note) {
  say(note, 'soft');
  $('signin').hidden = false;
  $('signinCancel').hidden = locked();
  $('signinUser').focus();
}

// become reloads the page, so that nothing remains that only the previous user may see.
function become(authorization) {
  sessionStorage.authorization = authorization;
  location.reload();
}

async function submit() {
  // The first request has no password, because the node refuses a sign-in that would expose it.
  const probe = await send('/login', anonymous);
  if (probe.status !== 401) throw new Error(await probe.text());
  const pair = new TextEncoder().encode(`${$('signinUser').value || 'default'}:${$('signinPassword').value}`);
  const authorization = `Basic ${btoa(String.fromCharCode(...pair))}`;
  const r = await send('/login', authorization);
  if (r.status === 401) throw new Error('the password is wrong, or the user may not run INFO and use all databases');
  if (!r.ok) throw new Error(await r.text());
  become(authorization);
}

$('signin').addEventListener('submit', (event) => {
  event.preventDefault();
  submit().catch((e) => say(`Cannot sign in: ${e.message.trim()}.`, 'bad'));
});
$('signinCancel').addEventListener('click', () => { $('signin').hidden = true; });
$('signout').addEventListener('click', () => become(anonymous));
document.addEventListener('click', ({ target }) => {
  const user = $('user').textContent;
  if (target.matches('.signin')) openForm(user ? `You are signed in as ${user}.` : 'Use an ACL user of this node.');
  else if (target.matches('nav a')) $('signin').hidden = true;
});
