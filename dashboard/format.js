// Numbers and times as text.

/** @param {number} amount */
export function cores(amount) {
  return amount < 1 ? `${Math.round(amount * 1000)}m` : count(Number(amount.toFixed(2)), "core");
}

/** @param {number} amount */
export function bytes(amount) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(amount, 1)) / 10), units.length - 1);
  const value = amount / 1024 ** power;
  return `${Number(value.toFixed(value < 100 ? 1 : 0))} ${units[power]}`;
}

/** @typedef {{key: "cores" | "memoryBytes", label: string, format: (amount: number) => string}} Measure */

/** @type {Measure[]} */
export const MEASURES = [
  { key: "cores", label: "CPU", format: cores },
  { key: "memoryBytes", label: "Memory", format: bytes },
];

/** @param {number} number @param {string} noun */
export function count(number, noun) {
  return `${number} ${noun}${number === 1 ? "" : "s"}`;
}

/** @param {string} since */
export function age(since, until = Date.now()) {
  const seconds = Math.max(0, Math.floor((until - Date.parse(since)) / 1000));
  if (seconds < 120) return `${seconds}s`;
  if (seconds < 2 * 3600) return `${Math.floor(seconds / 60)}m`;
  if (seconds < 2 * 86400) return `${Math.floor(seconds / 3600)}h`;
  return `${Math.floor(seconds / 86400)}d`;
}

/** Local time, with the date unless it is today's. @param {string | number} time */
export function clock(time) {
  const date = new Date(time);
  return date.toDateString() === new Date().toDateString() ? date.toLocaleTimeString() : date.toLocaleString();
}

/** @param {unknown} error */
export function messageOf(error) {
  return error instanceof Error ? error.message : String(error);
}

/** A stable colour for a name, as the CSS variable `--hue`. @param {string} name */
export function hue(name) {
  return `--hue: ${[...name].reduce((hash, letter) => ((hash + letter.charCodeAt(0)) * 137) % 359, 0)}`;
}
