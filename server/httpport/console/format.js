// Figures as people read them.

const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

// unitOf is the unit in which so many bytes have one to four digits.
function unitOf(n) {
  let i = 0;
  for (; n >= 1024 && i < units.length - 1; i++) n /= 1024;
  return i;
}

export function bytes(n, unit = unitOf(n)) {
  return `${(n / 1024 ** unit).toFixed(unit === 0 ? 0 : 1)} ${units[unit]}`;
}

// trim removes the trailing zeros of a formatted number: "2.50 ms" becomes "2.5 ms".
export const trim = (text) => text.replace(/\d+\.\d+/, (n) => `${Number(n)}`);

export const roundBytes = (n) => trim(bytes(n));

// addUp writes parts of a sum in the sum's unit, rounded so that what is shown adds up, too:
// those that lose the most by rounding down are rounded up.
export function addUp(parts, sum) {
  const unit = unitOf(sum);
  const step = unit === 0 ? 1 : 1024 ** unit / 10;
  const down = parts.map((n) => Math.floor(n / step));
  let missing = Math.round(sum / step) - down.reduce((a, b) => a + b, 0);
  const order = parts.map((n, i) => i).sort((a, b) => (parts[b] / step) % 1 - (parts[a] / step) % 1);
  for (const i of order) {
    if (missing-- <= 0) break;
    down[i]++;
  }
  return down.map((n) => bytes(n * step, unit));
}

export function count(n) {
  if (n >= 999.5e6) return `${(n / 1e9).toPrecision(3)} G`;
  if (n >= 999.5e3) return `${(n / 1e6).toPrecision(3)} M`;
  if (n >= 9999.5) return `${(n / 1e3).toPrecision(3)} k`;
  return n >= 10 || Number.isInteger(n) ? `${Math.round(n)}` : n >= 0.05 ? n.toFixed(1) : '< 0.1';
}

export const percent = (x) => `${(100 * x).toFixed(x > 0.9995 || x === 0 ? 0 : 1)} %`;

export function usec(n) {
  if (n >= 999.5e3) return `${(n / 1e6).toPrecision(3)} s`;
  if (n >= 1e3) return `${(n / 1e3).toPrecision(3)} ms`;
  return `${n < 10 ? n.toFixed(1) : Math.round(n)} µs`;
}

export function span(s) {
  if (s >= 172800) return `${Math.floor(s / 86400)} d`;
  if (s >= 7200) return `${Math.floor(s / 3600)} h`;
  return s >= 120 ? `${Math.floor(s / 60)} min` : `${Math.floor(s)} s`;
}

// clock formats a time in UTC, as the server's own texts do. It includes the date unless that is today.
export function clock(ms) {
  const [day, time] = new Date(ms).toISOString().split(/[T.]/);
  return `${new Date().toISOString().startsWith(day) ? '' : `${day} `}${time} UTC`;
}
