// The Events and Clients tabs.

import { bytes, clock, count, percent, span, usec } from './format.js';
import { $, fill, hidden, make, mark, signIn, update } from './page.js';

function eventRow(e) {
  const origin = [e.detail, e.user && `user ${e.user}`, e.client && `from ${e.client}`, e.nodes && `reported by ${e.nodes.replaceAll(',', ', ')}`];
  return [clock(e.time), make('span', {}, mark(e.text, e.problem ? 'bad' : ''), mark(origin.filter(Boolean).join(' · '), 'origin'))];
}

export function drawEvents(now) {
  $('eventsNote').hidden = !now.withheld.includes('NODE EVENTS');
  update($('eventsNote'), 'Some entries are hidden, such as changed settings and deleted keys. They require permission to run NODE EVENTS. ', signIn());
  fill('events', now.events.map(eventRow), 'No events');
}

export function drawSlow(report) {
  update($('slowNote'), report.warnings.join(' '));
  fill('slow', report.slow_commands.map((c) => [
    clock(1000 * c.time), usec(c.usec), c.args.join(' '), c.name || c.client, c.node ?? '–',
  ]), hidden(report, 'SLOWLOG GET', 'No slow commands'));
}

export function drawClients(now) {
  $('commandsOver').textContent = `on this node in the last ${Math.round(now.commands_seconds)} s`;
  fill('commands', now.commands.slice(0, 12).map((c) => [
    c.name.replace('|', ' '), count(c.per_second), c.failed_per_second ? count(c.failed_per_second) : '–', usec(c.p50_usec), usec(c.p99_usec), percent(c.share),
  ]), 'No recent commands');
  fill('clients', now.clients.map((c) => [
    c.address, c.name || '–', c.user, c.library || '–', c.command.replace('|', ' '), span(c.age_seconds), span(c.idle_seconds), bytes(c.memory),
  ]), hidden(now, 'CLIENT LIST', 'No connected clients'));
  const { clients } = now.figures;
  $('clientCount').textContent = now.clients.length ? `${count(clients)} connected to this node, sorted by memory use` : '';
}
