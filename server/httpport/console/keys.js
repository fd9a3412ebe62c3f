// The tables of /api/v1/keys: prefixes, largest keys and hot keys.

import { linkTo } from './explain.js';
import { bytes, count, percent, span } from './format.js';
import { $, bar, fill, hidden, make, mark, update } from './page.js';

const rows = 10;

function prefixRow(p, total, counted) {
  const reads = p.hits + p.misses;
  return [
    p.prefix || mark('all others', 'soft'), p.db < 0 ? 'all' : `${p.db}`, make('span', {}, bar(p.bytes / total), bytes(p.bytes)), count(p.keys),
    reads ? percent(p.hits / reads) : '–', count(p.keys_without_ttl), p.keys ? percent(p.keys_never_read / p.keys) : '–',
    counted || p.rule ? count(p.evicted) : '–', counted ? count(p.expired) : '–',
  ];
}

// draw fills the tables. scope names the nodes that they cover, and is empty on a standalone node.
export function draw(report, scope) {
  const total = report.prefixes.reduce((sum, p) => sum + p.bytes, 0) || 1;
  const noKeys = () => hidden(report, 'HOTKEYS', report.scanning ? 'Scanning…' : 'No keys');
  $('keysWarning').hidden = report.warnings.length === 0;
  update($('keysWarning'), report.warnings.join(' '));
  for (const label of document.querySelectorAll('.scope')) label.textContent = scope;
  $('scanned').textContent = report.age_seconds >= 5 ? `scanned ${span(report.age_seconds)} ago` : '';
  fill('prefixes', report.prefixes.map((p) => prefixRow(p, total, report.counts_removals)), noKeys());
  fill('largest', report.largest_keys.slice(0, rows).map((k) => [linkTo(k), `${k.db}`, k.type, bytes(k.bytes), k.length === undefined ? '–' : count(k.length)]), noKeys());
  fill('keys', report.hot_keys.slice(0, rows).map((k) => [linkTo(k), `${k.db}`, count(k.per_second), percent(k.writes)]), hidden(report, 'HOTKEYS', 'No hot keys'));
}
